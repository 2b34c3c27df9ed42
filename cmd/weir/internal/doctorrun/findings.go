package doctorrun

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/cmd/weir/internal/commands"
	"weir/cmd/weir/internal/doctor"
	"weir/internal/report/findings"
	"weir/internal/report/offline"
	"weir/internal/text/cmdline"
)

// findingsReport is the last part of the doctor's report.
type findingsReport struct {
	all       []findings.Finding
	missing   error // why findings may be missing
	isDerived bool  // the brokers report no findings

	damage        []doctor.Problem
	lost          []findings.Finding // about lost data
	damageUnknown error              // lost is unknown too

	offline        offline.Diagnosis // of the whole cluster
	offsetsOffline []int32           // partitions of __consumer_offsets
}

// readFindings asks a cluster for its findings, or else derives them from admin requests.
func readFindings(
	ctx context.Context, settings client.Properties, server, topic string, limit time.Duration,
) (r findingsReport) {
	settings = maps.Clone(settings)
	settings["bootstrap.servers"] = server
	settings.Default("client.id", "weir-doctor")
	for _, name := range []string{"request.timeout.ms", "default.api.timeout.ms"} {
		settings[name] = strconv.FormatInt(min(max(limit, time.Millisecond), time.Hour).Milliseconds(), 10)
	}
	// A broker that stays unreachable must not use up its step with retries.
	c, err := client.NewService(settings, "weir-doctor", io.Discard, kgo.RequestRetries(2), kgo.RetryTimeout(limit))
	if err != nil {
		return findingsReport{missing: err}
	}
	defer c.Close()
	const steps = 3 // of Findings
	limited, cancel := context.WithTimeout(ctx, steps*min(limit, time.Hour))
	defer cancel()
	report, err := c.FindingsAndFacts(limited)
	if r.all, r.missing = report.All, err; errors.Is(r.missing, client.ErrNoFindings) {
		times := findings.DefaultTimes
		r.isDerived = true
		r.all, r.missing = c.DeriveFindings(ctx,
			client.Derivation{Topic: topic, Timeout: limit, Pause: min(times.Interval(), limit), Stall: times.Stall})
	} else {
		limited, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		r.readSurvey(limited, c.Client.SeedBrokers()[0], topic)
		if r.offline = c.DiagnoseOffline(ctx); len(r.offline.WithoutDir) > 0 {
			r.offsetsOffline, _ = c.OfflineCoordinators(limited)
		}
	}
	return r
}

// addOffline adds why log directories are missing. The consumers of a single topic also need their
// groups' partitions.
func (r findingsReport) addOffline(facts *doctor.Facts) {
	if len(r.offline.WithoutDir) == 0 {
		return
	}
	facts.Offline = r.offline
	offsets := doctor.Topic{Name: "__consumer_offsets"}
	for _, id := range slices.Sorted(slices.Values(r.offsetsOffline)) {
		offsets.Leaderless = append(offsets.Leaderless, doctor.Partition{ID: id})
	}
	if len(offsets.Leaderless) > 0 && !slices.ContainsFunc(facts.Topics, func(t doctor.Topic) bool { return t.Name == offsets.Name }) {
		facts.Topics = append(facts.Topics, offsets)
	}
}

// about returns the findings about a topic, or all for "", and how many about whole groups it has left out.
func (r findingsReport) about(topic string) (selected []findings.Finding, aboutGroups int) {
	for _, f := range r.all {
		switch {
		case topic == "", f.Topic == topic, r.isDerived, // derived findings are about users of the topic
			f.Topic == "" && f.Severity == findings.Fact: // it may explain why the topic is not read
			selected = append(selected, f)
		case f.Topic == "", f.Name == findings.UnevenMembers: // the group may read this topic, too
			aboutGroups++
		}
	}
	return selected, aboutGroups
}

// gaps says what the report lacks.
func (r findingsReport) gaps(aboutGroups int) (lines []string) {
	if r.missing != nil {
		lines = append(lines, "Findings may be missing: "+r.missing.Error())
	}
	if r.damageUnknown != nil {
		lines = append(lines, "Damaged replicas were not checked: "+r.damageUnknown.Error(),
			"Lost and set-aside data were not checked either.")
	}
	if aboutGroups > 0 {
		lines = append(lines, fmt.Sprintf("Findings about whole groups: %d. Run the doctor without --topic to see them.", aboutGroups))
	}
	if r.isDerived {
		lines = append(lines, "This cluster does not report findings, so only admin requests were used. member-timeouts, "+
			"starts-at-end, stuck-offset, mixed-partitioners, producer-churn and expired-on-arrival need a Weir broker.")
	}
	return lines
}

// print writes the findings about a topic, or all for "".
func (r findingsReport) print(out io.Writer, topic string, cluster cmdline.Target) {
	scope := "the groups and topics that this client is authorized to describe"
	if topic != "" {
		scope = fmt.Sprintf("topic %q and its clients", topic)
	}
	selected, aboutGroups := r.about(topic)
	found, facts := findings.Split(selected)
	if len(r.lost) > 0 {
		fmt.Fprintf(out, "\nFindings about lost data:\n%s", commands.FormatFindings(r.lost, cluster))
	}
	switch {
	case len(found) > 0:
		fmt.Fprintf(out, "\nFindings about %s:\n%s\n", scope, commands.FormatFindings(found, cluster))
	case r.missing == nil:
		fmt.Fprintf(out, "\nNo findings about %s.\n", scope)
	default:
		fmt.Fprintln(out)
	}
	if len(facts) > 0 {
		fmt.Fprintf(out, "Facts about the present state, which need not be mistakes:\n%s\n", commands.FormatFindings(facts, cluster))
	}
	for _, line := range r.gaps(aboutGroups) {
		fmt.Fprintln(out, commands.EscapeHidden(line))
	}
}
