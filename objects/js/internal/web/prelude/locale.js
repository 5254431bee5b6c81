// Replaces QuickJS's toLocaleString and related methods with versions that use Intl.

const dateText = (needs) => function toLocaleText(locales, options) {
	return isNaN(this) ? 'Invalid Date' : new (lazyModule('intl').DateTimeFormat)(locales, options, needs).format(this);
};
defineHidden(Date.prototype, 'toLocaleString', dateText('both'));
defineHidden(Date.prototype, 'toLocaleDateString', dateText('date'));
defineHidden(Date.prototype, 'toLocaleTimeString', dateText('time'));
for (const Class of [Number, BigInt]) {
	defineHidden(Class.prototype, 'toLocaleString', function toLocaleString(locales, options) {
		return new (lazyModule('intl').NumberFormat)(locales, options).format(this.valueOf());
	});
}
defineHidden(String.prototype, 'localeCompare', function localeCompare(other, locales, options) {
	return new (lazyModule('intl').Collator)(locales, options).compare(this, other);
});
defineLazyGlobals('intl', ['Intl']);
