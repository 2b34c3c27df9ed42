package meeting

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/internal/net/zookeeper"
	"weir/internal/sys/steady"
)

const (
	reconnectPause = settleTime / 4
	unusablePause  = time.Minute
	// expiryMargin is how much later than its timeout ZooKeeper may end a session.
	expiryMargin = 10 * time.Second
)

// knowledge is what a member has last learned from ZooKeeper.
type knowledge struct {
	addresses map[int32]string // of the other nodes of the quorum
	split     string
	err       error // why ZooKeeper has never responded
}

// Attend keeps a member of a cluster registered until the context ends.
func (p *Place) Attend(ctx context.Context, cluster string, node int32) {
	p.own.State, p.own.Cluster, p.own.Node = zookeeper.Member, cluster, node
	for hasResponded := false; ctx.Err() == nil; {
		err := p.follow(ctx)
		if err == nil {
			hasResponded = true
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

// follow reads the other brokers, and returns when they have changed.
func (p *Place) follow(ctx context.Context) error {
	if err := p.register(ctx); err != nil {
		return err
	}
	wait, err := p.session.Watch(ctx)
	if err != nil {
		return p.closeOnError(err)
	}
	others, _, err := p.look(ctx)
	if err != nil {
		return err
	}
	for {
		isFinal, pause := p.learn(others), reconnectPause
		if p.ImportUsers(ctx) { // otherwise the cluster may be about to get the same users
			pause = p.reportKafkaUsers(ctx)
		}
		if !isFinal {
			pause = reconnectPause
		}
		if wait(time.After(steady.Align(pause))) {
			return nil
		}
	}
}

// learn sorts the other members into those of this cluster and strangers, and reports whether that is final.
//
// Separate clusters have the same id if it is configured. A member with this id that the quorum lacks
// is a stranger too, but only after a session timeout: it may have just joined, or be a killed process.
func (p *Place) learn(others []zookeeper.Broker) (isFinal bool) {
	now, unknown, quorum := knowledge{addresses: map[int32]string{}}, map[string]time.Time{}, p.quorum()
	var strangers []string
	var ambiguous []int32
	for _, b := range others {
		if b.State != zookeeper.Member {
			continue
		}
		if p.isPeer(b, quorum) {
			if now.addresses[b.Node] != "" {
				ambiguous = append(ambiguous, b.Node)
			}
			now.addresses[b.Node] = b.Address
			continue
		}
		if b.Cluster == p.own.Cluster {
			since, ok := p.unknown[b.Process]
			if !ok || len(quorum) == 0 {
				since = time.Now()
			}
			if unknown[b.Process] = since; time.Since(since) < p.cfg.SessionTimeout+expiryMargin {
				continue
			}
		}
		strangers = append(strangers, fmt.Sprintf("broker %d at %s", b.Node, b.Address))
	}
	for _, node := range ambiguous {
		delete(now.addresses, node)
	}
	if slices.Sort(strangers); len(strangers) > 0 {
		now.split = "shares its ZooKeeper, but not its cluster, with " + strings.Join(strangers, ", ")
	}
	if before := p.known.Swap(&now); now.split != "" && now.split != before.split {
		p.log.Error("this broker "+now.split, "remedy", zookeeper.SplitRemedy)
	}
	p.unknown = unknown
	return len(unknown) == 0
}

// isPeer reports whether a broker is another node of this one's cluster.
func (p *Place) isPeer(b zookeeper.Broker, quorum []int32) bool {
	return b.State == zookeeper.Member && b.Cluster == p.own.Cluster && b.Node != p.own.Node && slices.Contains(quorum, b.Node)
}

// Seeds returns the addresses of the other nodes of this cluster. A container's address can change at
// each start.
func (p *Place) Seeds() []string {
	if p == nil {
		return nil
	}
	return slices.Collect(maps.Values(p.known.Load().addresses))
}

// AddressOf returns the address of another node of this cluster.
func (p *Place) AddressOf(node int32) (address string, ok bool) {
	if p != nil {
		address, ok = p.known.Load().addresses[node]
	}
	return address, ok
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
			"look for them at zookeeper.connect=%s (%v); if it is the only broker, remove that config", p.cfg.Connect, known.err)
	}
	return known.split
}
