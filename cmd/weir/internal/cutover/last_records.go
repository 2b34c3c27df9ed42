package cutover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/config"
	"weir/internal/sys/steady"
	"weir/protocol"
)

// finishSwitch is like finish. The topics accept records now, so clients must go on here even if
// the login lacks the permission to change the settings of the cluster.
func (d *Detacher) finishSwitch(ctx context.Context) error {
	if err := d.showResult(); err != nil {
		return err
	}
	if err := d.ignoreNewTopics(ctx); err != nil {
		d.say("%s", err)
	}
	return nil
}

// leadersWait is how long partitions of the standby get to find their leaders, here and at the
// source. Those of new topics take a moment.
const leadersWait = 15 * time.Second

// checkSource returns an error if a switch could not copy the last records soon.
func (d *Detacher) checkSource(ctx context.Context, following map[string]string) error {
	for began := time.Now(); ; {
		all, err := d.missing(ctx, following)
		if err != nil {
			return err
		}
		if time.Since(began) > leadersWait || !slices.ContainsFunc(all, missing.seeksLeader) {
			return d.checkMissing(all)
		}
		if err := steady.Sleep(ctx, pollPause); err != nil {
			return err
		}
	}
}

// checkMissing returns an error if the standby will not have all records soon.
func (d *Detacher) checkMissing(all []missing) error {
	records := int64(0)
	for _, m := range all {
		if advice := d.adviceFor(m); advice != "" {
			return fmt.Errorf("topic %s cannot get its last records: %s%s", m.Topic, m.Reason, advice)
		}
		if m.code == protocol.InvalidPartitions {
			return fmt.Errorf("topic %s is incomplete: %s. Try again when weir branch status shows no problem",
				m.Topic, m.Reason)
		}
		if m.Reason != "" {
			return fmt.Errorf("topic %s cannot get its last records: %s. Try again when weir branch status shows no "+
				"problem. To switch without them, use --now", m.Topic, m.Reason)
		}
		records += m.Records
	}
	if records > maxBehind {
		return fmt.Errorf("the standby still has a lag of %d records: try again when it has almost caught up", records)
	}
	return nil
}

// awaitRecords waits until the standby has all records, and nobody writes to the source any more.
func (d *Detacher) awaitRecords(
	caller context.Context, following map[string]string, limit time.Duration,
) error {
	ctx, cancel := context.WithTimeout(caller, limit)
	defer cancel()
	var lacking []missing
	quiet := 0                    // polls since the source got a record, or the standby
	unwritten := 2*quietPolls + 1 // polls since the source got a record
	newest := int64(-1)
	for {
		all, end, err := d.compare(ctx, following)
		unwritten++
		if err == nil && newest >= 0 && end != newest {
			unwritten = 0
		}
		switch {
		case caller.Err() != nil:
			return caller.Err()
		case ctx.Err() != nil && len(lacking) > 0 && unwritten > 2*quietPolls:
			return fmt.Errorf("the standby did not get the last records in time: %s", lacking[0])
		case ctx.Err() != nil:
			return errors.New("a producer is still writing to the cluster without this proxy, or through another " +
				"cluster of the proxy: stop it, or switch both clusters together")
		case err != nil:
			return err
		case len(all) > 0 || end != newest:
			quiet = 0
			newest = end
		case quiet == quietPolls:
			return nil
		}
		quiet++
		lacking = all
		_ = steady.Sleep(ctx, pollPause) // the next round notices the end of ctx
	}
}

// detachHeld lets producers write to topics that have all records of the source, or at once. Nobody
// writes to the source any more, so its open transactions are aborted.
func (d *Detacher) detachHeld(ctx context.Context, following map[string]string, now bool) error {
	if now {
		if err := d.detachAtOnce(ctx); err != nil {
			return err
		}
		return d.finishSwitch(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, detachLimit)
	defer cancel()
	if err := d.detachSoon(ctx, following); err != nil {
		return errors.Join(err, d.restore(following))
	}
	return d.finishSwitch(ctx)
}

// detachSoon detaches topics. Those in following have all records, but a transaction that was open
// when clients began to wait keeps a topic from being detached: its producer waits, too. So
// detachSoon ends the following of these topics itself, when the last offsets of groups were
// copied. That is the case as soon as another topic was detached.
func (d *Detacher) detachSoon(ctx context.Context, following map[string]string) error {
	complete := maps.Clone(following)
	for began := time.Now(); ; {
		states, err := d.states(ctx)
		if err != nil {
			return err
		}
		maps.Copy(following, states) // the source can have got a topic just before the switch
		if len(states) == 0 {
			d.detached = slices.Sorted(maps.Keys(following))
			return nil
		}
		open, late := map[string]string{}, map[string]string{}
		for name, state := range states {
			if _, ok := complete[name]; ok {
				open[name] = state
			} else {
				late[name] = state
			}
		}
		next := config.Detaching
		if len(open) < len(complete) || time.Since(began) > transactionWait {
			next = ""
		}
		if err := errors.Join(d.setStates(ctx, open, next), d.setStates(ctx, late, config.Detaching)); err != nil {
			return err
		}
		if err := steady.Sleep(ctx, pollPause); err != nil {
			return err
		}
	}
}
