package meeting

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/internal/steady"
	"weir/internal/zookeeper"
)

const (
	reconnectPause = settleTime / 4
	unusablePause  = time.Minute
)

// knowledge is what a member has last learned from ZooKeeper.
type knowledge struct {
	seeds []string
	split string
	err   error // why ZooKeeper has never responded
}

// Attend keeps a member of a cluster registered until the context ends.
func (p *Place) Attend(ctx context.Context, cluster string, node int32) {
	p.own.State, p.own.Cluster, p.own.Node = zookeeper.Member, cluster, node
	for hasResponded := false; ctx.Err() == nil; {
		wait, err := p.learn(ctx)
		if err == nil {
			hasResponded = true
			wait()
			continue
		}
		p.log.Debug("cannot register in ZooKeeper", "error", err.Error())
		if !hasResponded {
			p.known.Store(&knowledge{err: err})
		}
		pause := reconnectPause
		if errors.Is(err, zookeeper.ErrUnusable) {
			pause = unusablePause
		}
		_ = steady.Sleep(ctx, pause) // the loop's condition notices an error
	}
}

// learn reads the other brokers, and returns a function that waits for a change.
func (p *Place) learn(ctx context.Context) (wait func(), err error) {
	if err := p.register(ctx); err != nil {
		return nil, err
	}
	if wait, err = p.session.Watch(ctx); err != nil {
		return nil, p.closeOnError(err)
	}
	others, _, err := p.look(ctx)
	if err != nil {
		return nil, err
	}
	var now knowledge
	var strangers []string
	for _, b := range others {
		switch {
		case b.State != zookeeper.Member:
		case b.Cluster == p.own.Cluster:
			now.seeds = append(now.seeds, b.Address)
		default:
			strangers = append(strangers, fmt.Sprintf("broker %d at %s", b.Node, b.Address))
		}
	}
	if slices.Sort(strangers); len(strangers) > 0 {
		now.split = "shares its ZooKeeper, but not its cluster, with " + strings.Join(strangers, ", ")
	}
	if before := p.known.Swap(&now); now.split != "" && now.split != before.split {
		p.log.Error("this broker "+now.split, "remedy", zookeeper.SplitRemedy)
	}
	return wait, nil
}

// Seeds returns the addresses of the other members of this cluster. A container's address can change
// at each start.
func (p *Place) Seeds() []string {
	if p == nil {
		return nil
	}
	return p.known.Load().seeds
}

// Split completes the sentence "This broker ..." if brokers that should be one cluster are not. Otherwise
// it returns "". brokers is the size of this cluster.
func (p *Place) Split(brokers int) string {
	if p == nil {
		return ""
	}
	known := p.known.Load()
	if known.err != nil && brokers == 1 && p.cfg.Replicates {
		return fmt.Sprintf("is alone in its cluster, although its replication configs need several brokers, and cannot "+
			"look for them at zookeeper.connect=%s (%v)", p.cfg.Connect, known.err)
	}
	return known.split
}
