package web

import "testing"

func TestIntl(t *testing.T) {
	newTestHost(t).want(`
		new Date(0).toLocaleString() ⇒ 1/1/1970, 12:00:00 AM
		new Date(0).toLocaleDateString('en-US', { timeZone: 'America/New_York', dateStyle: 'full' }) ⇒ Wednesday, December 31, 1969
		new Date(0).toLocaleTimeString('en-US', { timeZone: 'Asia/Kolkata', hour12: false, timeZoneName: 'short' }) ⇒ 05:30:00 GMT+5:30
		new Intl.DateTimeFormat('en-US', { month: 'short', day: 'numeric', hour: 'numeric' }).format(new Date(0)) ⇒ Jan 1, 12 AM
		new Intl.DateTimeFormat('en', { timeZone: 'Nowhere/City' }) ⇒ RangeError: Invalid time zone specified: Nowhere/City
		new Date(0).toLocaleDateString('en-CA') ⇒ 1970-01-01
		new Date(0).toLocaleDateString('fi') ⇒ Error: Intl.DateTimeFormat with the locale fi is not available in Holdfast. See docs/reference/compatibility.md.
		Intl.DateTimeFormat().resolvedOptions().timeZone ⇒ UTC
		(1234567.891).toLocaleString() ⇒ 1,234,567.891
		(1.005).toLocaleString('en-US', { style: 'currency', currency: 'USD' }) ⇒ $1.01
		(-1234.5).toLocaleString('en-US', { style: 'currency', currency: 'EUR' }) ⇒ -€1,234.50
		(0.256).toLocaleString('en-US', { style: 'percent' }) ⇒ 26%
		new Intl.NumberFormat('en', { notation: 'compact' }).format(1234567) ⇒ 1.2M
		(12345678901234567890n).toLocaleString() ⇒ 12,345,678,901,234,567,890
		['b', 'a', 'C', 'ä', 'item10', 'item9'].sort((a, b) => a.localeCompare(b)).join() ⇒ a,ä,b,C,item10,item9
		['item10', 'item9'].sort(new Intl.Collator('en', { numeric: true }).compare).join() ⇒ item9,item10
		new Intl.PluralRules('en', { type: 'ordinal' }).select(22) ⇒ two
		new Intl.ListFormat('en').format(['a', 'b', 'c']) ⇒ a, b, and c
	`)
}
