// The toLocale… methods of the language, which the engine has without locales, by way of Intl.

const dateText = (needs) => function toLocaleText(locales, options) {
	return isNaN(this) ? 'Invalid Date' : new (part('intl').DateTimeFormat)(locales, options, needs).format(this);
};
hide(Date.prototype, 'toLocaleString', dateText('both'));
hide(Date.prototype, 'toLocaleDateString', dateText('date'));
hide(Date.prototype, 'toLocaleTimeString', dateText('time'));
for (const Class of [Number, BigInt]) {
	hide(Class.prototype, 'toLocaleString', function toLocaleString(locales, options) {
		return new (part('intl').NumberFormat)(locales, options).format(this.valueOf());
	});
}
hide(String.prototype, 'localeCompare', function localeCompare(other, locales, options) {
	return new (part('intl').Collator)(locales, options).compare(this, other);
});
later('intl', ['Intl']);
