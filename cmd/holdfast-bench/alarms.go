package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/internal/retry"
)

const (
	metricAlarmRuns = "holdfast_alarm_runs_total"
	alarmWriters    = 255
	alarmTimeout    = 2 * time.Minute // for all alarms to run
	alarmPoll       = 200 * time.Millisecond
)

// dueAlarms gives many objects a lock that expires at the same time. Each object then runs an alarm
// that deletes its lock.
func (s *clusterSuite) dueAlarms(ctx context.Context) error {
	// The due time must be chosen before the first alarm is set, so a trial estimates the setup time.
	// The estimate has a margin, because writes slow down once the state store compacts.
	const trialShare, margin = 10, 1.75
	total := s.cluster.alarms
	if err := s.setLocks(ctx, "warm-", min(total, 2*alarmWriters), time.Now().Add(time.Hour)); err != nil {
		return err
	}
	began := time.Now()
	if err := s.setLocks(ctx, "trial-", total/trialShare, began.Add(time.Hour)); err != nil {
		return err
	}
	due := time.Now().Add(time.Duration(float64(time.Since(began))*trialShare*margin) + time.Second)
	if err := s.setLocks(ctx, "due-", total, due); err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "the alarms are set, and due in %v\n", time.Until(due).Round(time.Second))
	if !retry.Sleep(ctx, time.Until(due)) {
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, alarmTimeout)
	defer cancel()
	profiled := s.profile(ctx, s.nodes[0], "alarms", s.slice)
	meter := startMeter(s.nodes)
	var half time.Duration
	for runs := 0.0; runs < float64(total); {
		if !retry.Sleep(ctx, alarmPoll) {
			return errors.Join(fmt.Errorf("%.0f of %d alarms ran: %w", runs, total, ctx.Err()), profiled())
		}
		var err error
		if runs, err = s.nodes.sum(ctx, metricAlarmRuns); err != nil {
			return errors.Join(err, profiled())
		}
		if half == 0 && 2*runs >= float64(total) {
			half = time.Since(due)
		}
	}
	all := time.Since(due)
	cpu, _, err := meter.per(total)
	s.report.workload(count(total)+" alarms due in the same second", "half ran within %s and all within %s, for %s of CPU time each",
		duration(half), duration(all), duration(cpu))
	return errors.Join(err, profiled())
}

// setLocks acquires a lock in each of n objects. A lock expires later than due by the time that its
// request takes to reach the object.
func (s *clusterSuite) setLocks(ctx context.Context, prefix string, n int, due time.Time) error {
	errLate := errors.New("the alarms became due before all were set: repeat the run on a quiet machine")
	_, err := perSecond(ctx, alarmWriters, 0, func(writer int) error {
		connection, err := dial(ctx, s.nodes[writer%len(s.nodes)].httpAddr)
		if err != nil {
			return err
		}
		defer connection.Close() //nolint:errcheck // all responses were read
		for object := writer; object < n && err == nil && time.Now().Before(due); object += alarmWriters {
			for range maxAttempts {
				body := fmt.Sprintf(`{"key":"k","ownerId":"bench","ttl":%d}`, max(1, time.Until(due).Milliseconds()))
				err = connection.send(http.MethodPost, "/objects/CoordinationService/"+prefix+strconv.Itoa(object)+"/lock", body)
				if !errors.Is(err, errUnavailable) {
					break
				}
			}
		}
		return err
	})
	if err == nil && time.Now().After(due) {
		return errLate
	}
	return err
}
