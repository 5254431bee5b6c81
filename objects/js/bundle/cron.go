package bundle

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	cron "github.com/netresearch/go-cron"
)

// Limits of Bundle.Crons.
const (
	maxCrons     = 100
	maxCronBytes = 256
)

// cronSearchYears covers the rarest date, a fifth weekday in February.
const cronSearchYears = 50

// NextCron returns the first time after t that matches a cron expression in UTC. It fails if the
// expression is invalid or never matches.
//
// The dialect is Cloudflare's: five fields, with L, W and #, in which the days of the week are 1
// (Sunday) to 7. If both day fields are restricted, either may match.
func NextCron(expression string, t time.Time) (next time.Time, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("cron expression %q: %w", expression, err)
		}
	}()
	fields := strings.Fields(strings.ToUpper(expression))
	if len(fields) != 5 || len(expression) > maxCronBytes {
		return time.Time{}, fmt.Errorf("want minute, hour, day of month, month and day of week, in at most %d bytes", maxCronBytes)
	}
	if fields[4], err = translateWeekdays(fields[4]); err != nil {
		return time.Time{}, err
	}
	parser := cron.MustNewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Extended | cron.DowOrDom)
	schedule, err := parser.WithMaxSearchYears(cronSearchYears).Parse(strings.Join(fields, " "))
	if err != nil {
		return time.Time{}, err
	}
	if next = schedule.Next(t.UTC()); next.IsZero() {
		return time.Time{}, errors.New("no date matches it")
	}
	return next, nil
}

// weekdayItem matches an item of the day-of-week field: a day, the end of a range, and a suffix.
var weekdayItem = regexp.MustCompile(`^(\*|[1-7]|[A-Z]{3})(?:-([1-7]|[A-Z]{3}))?(L|#[1-5]|/[1-7])?$`)

// translateWeekdays converts the day-of-week field to the library's dialect, in which both 0 and 7
// are Sunday and the last Friday is FRI#L.
func translateWeekdays(field string) (string, error) {
	names := []string{"SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"}
	name := func(day string) string {
		if len(day) == 1 && day != "*" {
			return names[day[0]-'1']
		}
		return day
	}
	items := strings.Split(field, ",")
	for i, item := range items {
		if item == "L" {
			item = "SAT"
		}
		m := weekdayItem.FindStringSubmatch(item)
		if m == nil {
			return "", fmt.Errorf("invalid day of week %q: want 1 (Sunday) to 7, or SUN to SAT", item)
		}
		first, last, suffix := name(m[1]), name(m[2]), strings.Replace(m[3], "L", "#L", 1)
		if !strings.HasPrefix(suffix, "/") {
			items[i] = strings.TrimSuffix(first+"-"+last, "-") + suffix
			continue
		}
		// The library would count Sunday twice in a range with a step, so list the days.
		from, to := max(slices.Index(names, first), 0), len(names)-1
		if last != "" {
			to = slices.Index(names, last)
		}
		if to < 0 || first != "*" && first != names[from] {
			return "", fmt.Errorf("invalid day of week %q", item)
		}
		var days []string
		for n := 0; n <= (to-from+len(names))%len(names); n += int(suffix[1] - '0') {
			days = append(days, names[(from+n)%len(names)])
		}
		items[i] = strings.Join(days, ",")
	}
	return strings.Join(items, ","), nil
}

func (b *Bundle) checkCrons() error {
	if len(b.Crons) > maxCrons {
		return fmt.Errorf("%d cron triggers exceed the limit of %d", len(b.Crons), maxCrons)
	}
	var errs []error
	for _, expression := range b.Crons {
		_, err := NextCron(expression, time.Now())
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
