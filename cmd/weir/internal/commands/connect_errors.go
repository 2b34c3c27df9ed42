package commands

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"weir/client"
	"weir/cmd/weir/internal/doctor"
	"weir/internal/text/cmdline"
)

const (
	// usualWait is how long brokers usually need for the first answer, at most. Then the doctor
	// looks for a reason.
	usualWait = 300 * time.Millisecond
	// stepLimit is how long the doctor waits in each of its steps.
	stepLimit = time.Second
)

// waitForBroker waits until a broker answers. A client cannot tell a closed port from a broker that
// starts, so it tries again until its time is over. The doctor can, so its finding ends the wait.
func waitForBroker(ctx context.Context, c *client.Client, o Options, p client.Properties) error {
	wait, err := p.Int("default.api.timeout.ms", int(patience.Milliseconds()), 0)
	if err != nil {
		return err
	}
	limit := time.Duration(wait) * time.Millisecond
	if err := c.DropSilentSeeds(ctx, min(limit, stepLimit)); err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	answered := make(chan error, 1)
	go func() {
		_, err := c.Brokers(limited)
		answered <- err
	}()
	found := make(chan error, 1)
	usual := time.AfterFunc(usualWait, func() { found <- findReason(limited, p) })
	defer usual.Stop()
	for {
		select {
		case err = <-answered:
			if err == nil {
				return nil
			}
		case reason := <-found:
			if reason == nil {
				continue
			}
			return reason
		case <-limited.Done(): // the client may wait longer for a connection that it has opened
			err = fmt.Errorf("no response within %v", limit)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if reason := explainOutdated(ctx, c); reason != nil {
			return fmt.Errorf("cannot connect to %s: %w", o.Server, reason)
		}
		return withReason(ctx, o, p, plain(err))
	}
}

func explainOutdated(ctx context.Context, c *client.Client) error {
	ctx, cancel := c.WithTimeout(ctx, 3*stepLimit) // the broker waits for other nodes
	defer cancel()
	return c.ExplainOutdated(ctx)
}

// withReason returns an error that says why no broker answers. If the doctor does not know it
// either, the error has the command with which the user can look further.
func withReason(ctx context.Context, o Options, p client.Properties, err error) error {
	if reason := findReason(ctx, p); reason != nil {
		return reason
	}
	command := cmdline.Target{Config: o.Config}.Command("doctor", o.Server)
	return fmt.Errorf("cannot connect to %s: %w\nTo find out why, run: %s", o.Server, err, command)
}

// findReason returns why a client with these settings cannot connect to the first of its bootstrap
// servers, and what to change. It returns nil if the client can connect to one of the servers, or if
// the reason may be that a broker is slow.
func findReason(ctx context.Context, p client.Properties) error {
	settings, err := doctor.NewClient(func(name string) (string, bool) {
		value, ok := p[name]
		return value, ok
	})
	if err != nil {
		return nil
	}
	var reason error
	for server := range strings.SplitSeq(p["bootstrap.servers"], ",") {
		address, err := doctor.ParseAddress(strings.TrimSpace(server))
		if err != nil {
			return nil
		}
		facts := doctor.Examine(ctx, doctor.Network{}, settings, address, stepLimit, func(*doctor.Contact) {})
		problems := doctor.Diagnose(&facts)
		if facts.Bootstrap.Failed == doctor.Done || len(problems) == 0 || isSlow(&facts.Bootstrap, problems[0].Cause) {
			return nil
		}
		if reason == nil {
			summary := fmt.Sprintf("cannot connect to %s: %s", p["bootstrap.servers"], problems[0].Cause)
			if problems[0].Cause == doctor.LoginRefused {
				summary = "authentication failed at " + strings.TrimSpace(server)
			}
			reason = fmt.Errorf("%s\n%s\nWhat to change: %s", summary, problems[0].What, problems[0].Change)
		}
	}
	return reason
}

// isSlow reports whether a contact may have failed only because of the short time limit.
func isSlow(c *doctor.Contact, cause doctor.Cause) bool {
	if cause == doctor.NoAnswer || cause == doctor.Unclear {
		return true
	}
	timeout, ok := errors.AsType[net.Error](c.Err)
	return ok && timeout.Timeout() && c.Seen.Kind == doctor.Unknown
}
