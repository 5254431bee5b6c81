package checks

import (
	"math"
	"slices"
	"strings"
	"testing"
)

// alertCase holds input that fires an alert and similar input that does not. Each line is a series
// in promtool notation, with one sample per minute.
type alertCase struct {
	fires string
	quiet string
	value float64 // expected value when firing; NaN accepts any
}

const (
	nodeA, nodeB = `job="h",instance="a"`, `job="h",instance="b"`
	day          = 24 * 60 // minutes
)

func lines(parts ...string) string { return strings.Join(parts, "\n") }

func series(name, labels, values string) string { return name + "{" + labels + "} " + values }

// restorable returns the series of two nodes that back up continuously.
func restorable(a, b string) string {
	const until, maxAge = "holdfast_backup_restorable_until_timestamp_seconds", "holdfast_backup_max_age_seconds"
	return lines(series(until, nodeA, a), series(until, nodeB, b), series(maxAge, nodeA, "70x90"), series(maxAge, nodeB, "70x90"))
}

func alertCases() map[string]alertCase {
	requests := func(ok, failed string) string {
		return lines(
			series("holdfast_requests_total", nodeA+`,class="Counter",code="2xx"`, ok),
			series("holdfast_requests_total", nodeA+`,class="Counter",code="4xx"`, "0+600x90"),
			series("holdfast_requests_total", nodeB+`,class="Counter",code="5xx"`, failed))
	}
	buckets := func(name, more, least, all string) string {
		return lines(
			series(name+"_bucket", nodeA+more+`,le="0.0128"`, least), series(name+"_bucket", nodeA+more+`,le="0.8192"`, all),
			series(name+"_bucket", nodeA+more+`,le="163.84"`, all), series(name+"_bucket", nodeA+more+`,le="+Inf"`, all))
	}
	nodes := func(in, gone, up string) string {
		return lines(
			series("holdfast_nodes", nodeA+`,state="in"`, in), series("holdfast_nodes", nodeA+`,state="gone"`, gone),
			series("holdfast_nodes", nodeA+`,state="leaving"`, "0x90"), series("holdfast_nodes", nodeA+`,state="left"`, "1x90"),
			series("holdfast_nodes_up", nodeA, up), series("holdfast_started", nodeA, "1x90"))
	}
	budget := func(frames, heaps string) string {
		return lines(
			series("holdfast_memory_budget_used_bytes", nodeA+`,kind="frames"`, frames),
			series("holdfast_memory_budget_used_bytes", nodeA+`,kind="heaps"`, heaps),
			series("holdfast_memory_budget_limit_bytes", nodeA, "100x90"))
	}
	gauge := func(name, fires, quiet string, value float64) alertCase {
		return alertCase{series(name, nodeA, fires), series(name, nodeA, quiet), value}
	}
	return map[string]alertCase{
		"HoldfastAbsent":          {series("holdfast_started", nodeA, "1x90"), series("holdfast_build_info", nodeA+`,version="v1"`, "1x90"), 1},
		"HoldfastNodeDown":        {nodes("2x90", "1x90", "2x90"), nodes("3x90", "0x90", "3x90"), 1},
		"HoldfastNodeNotScraped":  {nodes("3x90", "0x90", "3x90"), nodes("1x90", "2x90", "1x90"), 1},
		"HoldfastNodeNotReady":    gauge("holdfast_ready", "0x90", "1x90", 0),
		"HoldfastNodeSelfDrained": gauge("holdfast_self_drained", "1x90", "0x90", 1),
		"HoldfastStuckHandlers":   gauge("holdfast_stuck_handlers", "2x90", "0x90", 2),
		"HoldfastMemoryHigh": {
			lines(series("holdfast_memory_used_bytes", nodeA, "85x90"), series("holdfast_memory_limit_bytes", nodeA, "100x90")),
			lines(series("holdfast_memory_used_bytes", nodeA, "85x90"), series("holdfast_memory_limit_bytes", nodeA, "0x90"),
				series("holdfast_memory_used_bytes", nodeB, "75x90"), series("holdfast_memory_limit_bytes", nodeB, "100x90")),
			0.85,
		},
		"HoldfastCertificateExpires": {
			lines(series("holdfast_peer_certificate_expiry_timestamp_seconds", nodeA, "1000000x90"),
				series("holdfast_peer_certificate_issue_timestamp_seconds", nodeA, "-9000000x90")),
			lines(series("holdfast_peer_certificate_expiry_timestamp_seconds", nodeA, "2000000x90"),
				series("holdfast_peer_certificate_issue_timestamp_seconds", nodeA, "-9000000x90"),
				series("holdfast_peer_certificate_expiry_timestamp_seconds", nodeB, "100000x90"),
				series("holdfast_peer_certificate_issue_timestamp_seconds", nodeB, "-72800x90"), // valid for two days, with one left
				series("holdfast_peer_certificate_expiry_timestamp_seconds", `job="h",instance="c"`, "Inf"),
				series("holdfast_peer_certificate_issue_timestamp_seconds", `job="h",instance="c"`, "0x90")),
			1000000 - 90*60,
		},
		"HoldfastCertificateInvalid": gauge("holdfast_peer_certificate_invalid", "1x90", "0x90", 1),
		"HoldfastListenerCertificateExpires": {
			lines(series("holdfast_tls_certificate_expiry_timestamp_seconds", nodeA+`,listener="public"`, "1000000x90"),
				series("holdfast_tls_certificate_issue_timestamp_seconds", nodeA+`,listener="public"`, "-9000000x90")),
			lines(series("holdfast_tls_certificate_expiry_timestamp_seconds", nodeA+`,listener="public"`, "2000000x90"),
				series("holdfast_tls_certificate_issue_timestamp_seconds", nodeA+`,listener="public"`, "-9000000x90"),
				series("holdfast_tls_certificate_expiry_timestamp_seconds", nodeA+`,listener="admin"`, "Inf"),
				series("holdfast_tls_certificate_issue_timestamp_seconds", nodeA+`,listener="admin"`, "0x90")),
			1000000 - 90*60,
		},
		"HoldfastConfigFileInvalid": gauge("holdfast_config_files_invalid", "1x90", "0x90", 1),
		"HoldfastShardsWithoutOwner": {
			lines(series("holdfast_shards_without_owner", nodeA, "0x90"), series("holdfast_shards_without_owner", nodeB, "3x90")),
			lines(series("holdfast_shards_without_owner", nodeA, "0x90"), series("holdfast_shards", nodeA, "32x90"),
				series("holdfast_shards_owned", nodeA, "20x90"), series("holdfast_control_leader", nodeA, "1x90")), // another node is not scraped
			3,
		},
		"HoldfastNoControlLeader": {
			lines(series("holdfast_control_has_leader", nodeA, "0x90"), series("holdfast_control_has_leader", nodeB, "0x90")),
			lines(series("holdfast_control_has_leader", nodeA, "0x90"), series("holdfast_control_has_leader", nodeB, "1x90")), 0,
		},
		"HoldfastControlQuorumLost":     gauge("holdfast_control_quorum_lost", "1x90", "0x90", 1),
		"HoldfastShardsLost":            gauge("holdfast_shards_lost", "1x90", "0x90", 1),
		"HoldfastShardsUnderReplicated": gauge("holdfast_shards_under_replicated", "5x90", "0x90", 5),
		"HoldfastReplicaStopped":        gauge("holdfast_replicas_stopped", "1x90", "0x90", 1),
		"HoldfastReplicaSetAside":       gauge("holdfast_replicas_set_aside", "1x90", "0x90", 1),
		"HoldfastReplicasDiffer":        gauge("holdfast_shards_differing", "1x90", "0x90", 1),
		"HoldfastReplicaStalled":        gauge("holdfast_replicas_stalled", "1x90", "0x90", 1),
		"HoldfastReplicaLag":            gauge("holdfast_replica_lag_entries", "20000x90", "2000x90", 20000),
		"HoldfastScalingStalled":        gauge("holdfast_scaler_settled", "0x90", "1x90", 0),
		"HoldfastScalerDown": {
			lines(series("holdfast_scaler_settled", nodeA, "1x30 _x60"), series("holdfast_started", nodeB, "1x90")),
			lines(series("holdfast_scaler_settled", nodeA, "1x90"), series("holdfast_started", nodeB, "1x90")), 1,
		},
		"HoldfastRebalanceStalled": {
			lines(series("holdfast_shards_moving", nodeA, "2x90"),
				series("holdfast_rebalance_steps_total", nodeA+`,step="promote",outcome="ok"`, "7x90"),
				series("holdfast_rebalance_steps_total", nodeA+`,step="promote",outcome="error"`, "0+1x90")),
			lines(series("holdfast_shards_moving", nodeA, "2x90"), series("holdfast_nodes", nodeA+`,state="leaving"`, "1x90"),
				series("holdfast_rebalance_steps_total", nodeA+`,step="promote",outcome="ok"`, "0+1x90")),
			2,
		},
		"HoldfastElectionStorm": {
			lines(series("holdfast_shards", nodeA, "32x90"), series("holdfast_elections_won_total", nodeA, "0+20x90")),
			lines(series("holdfast_shards", nodeA, "32x90"), series("holdfast_elections_won_total", nodeA, "0+10x90")), 200,
		},
		"HoldfastSnapshotsFail": {
			series("holdfast_snapshots_taken_total", nodeA+`,outcome="error"`, "0+1x90"),
			lines(series("holdfast_snapshots_taken_total", nodeA+`,outcome="ok"`, "0+1x90"),
				series("holdfast_snapshots_taken_total", nodeA+`,outcome="error"`, "2x90")), 30,
		},
		"HoldfastErrors":     {requests("0+5280x90", "0+120x90"), requests("0+5395x90", "0+5x90"), 0.02},
		"HoldfastManyErrors": {requests("0+4200x90", "0+1200x90"), requests("0+5280x90", "0+120x90"), 0.2},
		"HoldfastUnknownOutcomes": {
			series("holdfast_request_errors_total", nodeA+`,reason="outcome_unknown"`, "0+6x90"),
			lines(series("holdfast_request_errors_total", nodeA+`,reason="outcome_unknown"`, "40x90"),
				series("holdfast_request_errors_total", nodeA+`,reason="overloaded"`, "0+60x90")), 0.1,
		},
		"HoldfastOverloaded": {
			lines(requests("0+5400x90", "0x90"), series("holdfast_request_errors_total", nodeA+`,reason="overloaded"`, "0+60x90"),
				series("holdfast_request_errors_total", nodeA+`,reason="mailbox_full"`, "0+30x90"),
				series("holdfast_connections_rejected_total", nodeA, "0+30x90")),
			lines(requests("0+5400x90", "0+60x90"), series("holdfast_request_errors_total", nodeA+`,reason="not_owner"`, "0+600x90"),
				series("holdfast_request_errors_total", nodeA+`,reason="overloaded"`, "0x90"),
				series("holdfast_connections_rejected_total", nodeA, "0x90")), 0.02,
		},
		"HoldfastNearLimit": {
			series("holdfast_near_limit_total", nodeA+`,limit="value_bytes",exceeded="false"`, "0x80 1x10"),
			series("holdfast_near_limit_total", nodeA+`,limit="value_bytes",exceeded="true"`, "3x90"), math.NaN(),
		},
		"HoldfastStorageQuotaReached": {
			series("holdfast_storage_quota_rejections_total", nodeA+`,class="Counter"`, "0x80 1x10"),
			series("holdfast_storage_quota_rejections_total", nodeA+`,class="Counter"`, "3x90"), math.NaN(),
		},
		"HoldfastConnectionsHigh": {
			lines(series("holdfast_connections", nodeA, "750x90"), series("holdfast_connections_limit", nodeA, "1000x90")),
			lines(series("holdfast_connections", nodeA, "650x90"), series("holdfast_connections_limit", nodeA, "1000x90")), 0.75,
		},
		"HoldfastMemoryBudgetHigh": {budget("10x90", "45x90"), budget("35x90", "30x90"), 0.45},
		"HoldfastClientsLimited": {
			lines(requests("0+5400x90", "0x90"), series("holdfast_request_errors_total", nodeA+`,reason="rate_limited"`, "0+600x90")),
			lines(requests("0+5400x90", "0x90"), series("holdfast_request_errors_total", nodeA+`,reason="forbidden"`, "0+600x90")), 0.1,
		},
		"HoldfastAlarmSlotsFull":   gauge("holdfast_alarms_running", "256x90", "255x90", 256),
		"HoldfastDurableCallsLate": gauge("holdfast_durable_call_age_seconds", "601x90", "600x90", 601),
		"HoldfastDeadLetters":      gauge("holdfast_dead_letter_age_seconds", "5x90", "0x90", 5),
		"HoldfastSubscriptionsWaiting": {
			series("holdfast_channel_subscriptions_waiting", nodeA, "3x90"),
			series("holdfast_channel_subscriptions_waiting", nodeA, "3x87 0 3 3"), 3,
		},
		"HoldfastMetadataFilling": {
			series("holdfast_metadata_used_ratio", nodeA+`,limit="bytes"`, "0.9x90"),
			series("holdfast_metadata_used_ratio", nodeA+`,limit="bytes"`, "0.5x90"), 0.9,
		},
		"HoldfastQuarantinedObjects": gauge("holdfast_quarantined_objects", "1x90", "0x90", 1),
		"HoldfastDamagedObjects":     gauge("holdfast_damaged_objects", "1x90", "0x90", 1),
		"HoldfastAlarmsLate": {
			buckets("holdfast_alarm_delay_seconds", "", "0+40x90", "0+40x90") + lines("",
				series("holdfast_alarm_delay_seconds_bucket", nodeB+`,le="0.8192"`, "0x90"),
				series("holdfast_alarm_delay_seconds_bucket", nodeB+`,le="163.84"`, "0+10x90"),
				series("holdfast_alarm_delay_seconds_bucket", nodeB+`,le="+Inf"`, "0+10x90")),
			buckets("holdfast_alarm_delay_seconds", "", "0+99x90", "0+100x90"), math.NaN(),
		},
		"HoldfastIdempotencyKeysFull": {
			series("holdfast_idempotent_requests_total", nodeA+`,outcome="no_room"`, "0+1x90"),
			series("holdfast_idempotent_requests_total", nodeA+`,outcome="run"`, "0+1x90"), math.NaN(),
		},
		"HoldfastAlarmsDropped": {
			series("holdfast_alarm_runs_total", nodeA+`,retry="true",outcome="dropped"`, "0x40 1x50"),
			lines(series("holdfast_alarm_runs_total", nodeA+`,retry="true",outcome="dropped"`, "3x90"),
				series("holdfast_alarm_runs_total", nodeA+`,retry="true",outcome="failed"`, "0+1x90")), math.NaN(),
		},
		"HoldfastSocketsAwaitingOwner": {lines(series("holdfast_sockets_awaiting_owner", nodeA, "0x90"),
			series("holdfast_sockets_awaiting_owner", nodeB, "7x90")), series("holdfast_sockets_awaiting_owner", nodeA, "7x80 0x10"), 7},
		"HoldfastSocketOwnerTimeouts": {
			series("holdfast_socket_owner_timeouts_total", nodeA, "0x85 4x5"),
			series("holdfast_socket_owner_timeouts_total", nodeA, "0x60 4x30"), math.NaN(),
		},
		"HoldfastSlowCommits": {
			buckets("holdfast_commit_duration_seconds", `,outcome="committed"`, "0+90x90", "0+100x90"),
			buckets("holdfast_commit_duration_seconds", `,outcome="committed"`, "0+100x90", "0+100x90"), math.NaN(),
		},
		"HoldfastSlowDisk": {
			buckets("holdfast_log_sync_duration_seconds", "", "0+90x90", "0+100x90"),
			buckets("holdfast_log_sync_duration_seconds", "", "0+100x90", "0+100x90"), math.NaN(),
		},
		"HoldfastLogStalled": gauge("holdfast_log_stalled", "1x90", "0x90", 1),
		"HoldfastDiskFilling": {
			lines(series("holdfast_data_disk_free_bytes", nodeA, "1000-1x90"),
				series("holdfast_data_disk_size_bytes", nodeA, "5000x90"), series("holdfast_data_disk_reserve_bytes", nodeA, "64x90")),
			lines(series("holdfast_data_disk_free_bytes", nodeA, "4500-4x90"),
				series("holdfast_data_disk_size_bytes", nodeA, "5000x90"), series("holdfast_data_disk_reserve_bytes", nodeA, "64x90"),
				series("holdfast_data_disk_free_bytes", nodeB, "NaN"), series("holdfast_data_disk_size_bytes", nodeB, "NaN"),
				series("holdfast_data_disk_reserve_bytes", nodeB, "64x90")),
			1000 - 90 - day,
		},
		"HoldfastDiskLow": {
			lines(series("holdfast_data_disk_free_bytes", nodeA, "364x90"),
				series("holdfast_data_disk_size_bytes", nodeA, "5000x90"), series("holdfast_data_disk_reserve_bytes", nodeA, "64x90")),
			lines(series("holdfast_data_disk_free_bytes", nodeA, "1000x90"),
				series("holdfast_data_disk_size_bytes", nodeA, "5000x90"), series("holdfast_data_disk_reserve_bytes", nodeA, "64x90"),
				series("holdfast_data_disk_free_bytes", nodeB, "NaN"), series("holdfast_data_disk_size_bytes", nodeB, "NaN"),
				series("holdfast_data_disk_reserve_bytes", nodeB, "64x90")),
			0.06,
		},
		"HoldfastStorageFull": gauge("holdfast_storage_full", "1x90", "0x90", 1),
		"HoldfastBackupBehind": {
			restorable("5300x90", "0x90"),
			lines(restorable("5390x90", "0x90"), series("holdfast_backup_restorable_until_timestamp_seconds", `job="off",instance="c"`, "0x90"),
				series("holdfast_backup_max_age_seconds", `job="off",instance="c"`, "0x90")),
			100,
		},
		"HoldfastSettingsDiffer":     gauge("holdfast_setting_differs_seconds", "1000x90", "600x90", 1000),
		"HoldfastClockNotTrusted":    gauge("holdfast_clock_trusted", "0x90", "1x90", 0),
		"HoldfastApplicationProblem": gauge("holdfast_application_problems", "1x90", "0x90", 1),
		// A gap that a crash causes is counted before the restarted node is first scraped.
		"HoldfastBackupGap": gauge("holdfast_backup_gaps_total", "_x80 2x10", "2x90", 2),
		"HoldfastBackupFails": {
			series("holdfast_backup_failures_total", nodeA+`,operation="full"`, "0+1x90"),
			series("holdfast_backup_failures_total", nodeA+`,operation="log"`, "0+1x90"),
			15,
		},
		"HoldfastBackupOverdue": {
			lines(series("holdfast_backup_last_success_timestamp_seconds", nodeA, "400x90"),
				series("holdfast_backup_interval_seconds", nodeA, "1000x90")),
			lines(series("holdfast_backup_last_success_timestamp_seconds", nodeA, "4000x90"),
				series("holdfast_backup_interval_seconds", nodeA, "1000x90"),
				series("holdfast_backup_last_success_timestamp_seconds", nodeB, "0x90"),
				series("holdfast_backup_interval_seconds", nodeB, "1000x90")),
			90*60 - 400,
		},
	}
}

// TestAlerts evaluates each expression at the last sample. It does not test "for" durations.
func TestAlerts(t *testing.T) {
	cases := alertCases()
	for _, group := range readRules(t).Groups {
		for _, rule := range group.Rules {
			if rule.Alert == "" {
				continue
			}
			c, ok := cases[rule.Alert]
			delete(cases, rule.Alert)
			if !ok {
				t.Errorf("%s has no test case", rule.Alert)
				continue
			}
			expression := expressionOf(t, rule.Alert)
			if got := evaluate(t, expression,
				c.fires); len(got) != 1 || math.Abs(got[0].F-c.value) > 1e-6*math.Abs(c.value) && !math.IsNaN(c.value) {
				t.Errorf("%s: %v, want one alert with %v", rule.Alert, got, c.value)
			}
			if got := evaluate(t, expression, c.quiet); len(got) != 0 {
				t.Errorf("%s: %v, want no alert", rule.Alert, got)
			}
		}
	}
	for name := range cases {
		t.Errorf("%s: there is no such alert", name)
	}
}

func TestAlertEdgeCases(t *testing.T) {
	// Without a control leader, no node reports holdfast_shards_without_owner.
	without := func(owned string) string {
		return lines(series("holdfast_shards", nodeA, "32x90"), series("holdfast_shards_owned", nodeA, owned),
			series("holdfast_control_leader", nodeA, "0x90"), series("holdfast_shards_without_owner", nodeA, "0x90"))
	}
	leaving := func(steps string) string {
		return lines(series("holdfast_shards_moving", nodeA, "0x90"), series("holdfast_nodes", nodeA+`,state="leaving"`, "1x90"),
			series("holdfast_rebalance_steps_total", nodeA+`,step="remove",outcome="ok"`, steps))
	}
	down := lines(leaving("9x90"), series("holdfast_nodes", nodeA+`,state="in"`, "2x90"), series("holdfast_nodes_up", nodeA, "2x90"))
	few := lines(series("holdfast_requests_total", nodeA+`,class="Counter",code="2xx"`, "0+2x90"),
		series("holdfast_requests_total", nodeA+`,class="Counter",code="5xx"`, "0+2x90"))
	for _, c := range []struct {
		alert, input string
		want         []float64
	}{
		{"HoldfastShardsWithoutOwner", without("12x90"), []float64{20}},
		{"HoldfastShardsWithoutOwner", without("32x90"), nil},
		{"HoldfastRebalanceStalled", leaving("9x90"), []float64{1}},
		{"HoldfastRebalanceStalled", leaving("0+1x90"), nil},
		{"HoldfastRebalanceStalled", down, nil},                                  // covered by HoldfastNodeDown
		{"HoldfastBackupBehind", restorable("0x90", "0x90"), []float64{90 * 60}}, // no node knows a restorable time
		{"HoldfastErrors", few, []float64{0.5}},
		{"HoldfastManyErrors", few, nil}, // too little traffic to page
	} {
		var got []float64
		for _, sample := range evaluate(t, expressionOf(t, c.alert), c.input) {
			got = append(got, sample.F)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s in\n%s\ngives %v, want %v", c.alert, c.input, got, c.want)
		}
	}
}

// expressionOf returns an alert's expression with the recording rules inlined.
func expressionOf(t *testing.T, alert string) (expression string) {
	t.Helper()
	recorded := make(map[string]string)
	for _, group := range readRules(t).Groups {
		for _, rule := range group.Rules {
			if rule.Record != "" {
				recorded[rule.Record] = rule.Expr
			} else if rule.Alert == alert {
				expression = rule.Expr
			}
		}
	}
	for name, expr := range recorded {
		expression = strings.ReplaceAll(expression, name, "("+expr+")")
	}
	if expression == "" {
		t.Fatalf("there is no alert %s", alert)
	}
	return expression
}
