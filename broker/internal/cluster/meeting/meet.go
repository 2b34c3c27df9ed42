package meeting

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"weir/internal/net/zookeeper"
	"weir/internal/sys/steady"
	"weir/internal/text/remedy"
)

const (
	retryPause = 200 * time.Millisecond
	// settleTime passes between reaching ZooKeeper and a claim. If both have just started, brokers with
	// data register in that time.
	settleTime  = 2 * time.Second
	reportEvery = 10 * time.Second
)

// Join asks the nodes at some addresses to admit this one. If done is false, err says why it should
// try again.
type Join = func(addresses []string) (done bool, err error)

// Meet finds the cluster of an empty broker. If it returns false and no error, the broker bootstraps
// a cluster, and calls Confirm before it serves clients.
func (p *Place) Meet(ctx context.Context, join Join) (joined bool, err error) {
	var (
		members  []string // as last seen, because joining does not need ZooKeeper
		waitsFor error
		limit    = p.cfg.ConnectionTimeout
	)
	reached, failed := time.Now(), time.Now() // when ZooKeeper last did and did not respond
	for report := reached.Add(settleTime + time.Second); ; {
		wasConnected := p.session != nil
		others, isFirst, err := p.lookWithin(ctx, time.Until(reached.Add(limit)))
		if !wasConnected {
			failed = time.Now()
		}
		if zookeeper.IsStarting(err) && !zookeeper.ParseAddress(p.cfg.Connect).IsLoopback() {
			limit = p.cfg.StartTimeout
		}
		rival, hasRival := p.rivalAmong(others)
		switch {
		case ctx.Err() != nil:
			return false, fmt.Errorf("cannot find a cluster through zookeeper.connect=%s: %w", p.cfg.Connect,
				errors.Join(context.Cause(ctx), waitsFor))
		case err != nil && p.HasSeenClaim():
			waitsFor = fmt.Errorf("another broker has claimed the cluster, so start ZooKeeper or set cluster.join: %w", err)
		case err != nil:
			if errors.Is(err, zookeeper.ErrUnusable) || time.Since(reached) >= limit {
				p.startAlone(err)
				return false, nil
			}
			waitsFor = fmt.Errorf("without ZooKeeper, this broker starts alone after %v (zookeeper.connection.timeout.ms): %w",
				limit, err)
		case hasRival:
			p.own.State = zookeeper.Empty
			p.sawClaim.Store(true)
			if len(members) == 0 { // otherwise the last attempt to join says more
				waitsFor = fmt.Errorf("the broker at %s has claimed the cluster", rival.Address)
			}
		case p.IsClaiming():
			p.log.Info("no cluster is registered in ZooKeeper, so this broker bootstraps one")
			if p.claimed != nil {
				err = p.claimed()
			}
			return false, err
		case !isFirst:
			p.sawClaim.Store(true)
			waitsFor = fmt.Errorf("the broker at %s has registered earlier, and will bootstrap the cluster", others[0].Address)
		case time.Since(failed) >= settleTime:
			p.own.State = zookeeper.Claiming
			continue
		default:
			waitsFor = errors.New("brokers with data may still register")
		}
		if err == nil {
			reached, members = time.Now(), p.largestCluster(others)
			p.companions = nil
			for _, b := range others {
				if b.State == zookeeper.Empty || slices.Contains(members, b.Address) {
					p.companions = append(p.companions, b.Process)
				}
			}
		}
		if len(members) > 0 {
			done, err := join(members)
			if done {
				return err == nil, err
			}
			if ctx.Err() == nil { // an interrupted attempt would hide why the others failed
				waitsFor = fmt.Errorf("cannot join the brokers at %v yet: %w. Brokers must reach each other at their "+
					"advertised inter-broker listeners, which in containers cannot be localhost. A cluster has no leader "+
					"without most of its voters: start them; if they are gone for good, follow the remedy in the remaining brokers' logs", members, err)
			}
		}
		if time.Now().After(report) {
			report = time.Now().Add(reportEvery)
			p.log.Info("looking for this broker's cluster in ZooKeeper", "reason", waitsFor.Error())
		}
		_ = steady.Sleep(ctx, retryPause) // the next round notices an error
	}
}

// HasSeenClaim reports whether Meet has seen a broker that has a cluster, or is about to bootstrap one.
func (p *Place) HasSeenClaim() bool { return p != nil && p.sawClaim.Load() }

// Companions returns the processes of the other brokers that Meet has seen last, without those of other
// clusters.
func (p *Place) Companions() []string { return p.companions }

// lookWithin is look with a limit, which is raised to what one attempt needs on a busy machine.
func (p *Place) lookWithin(ctx context.Context, limit time.Duration) ([]zookeeper.Broker, bool, error) {
	ctx, cancel := context.WithTimeout(ctx, max(limit, settleTime))
	defer cancel()
	return p.look(ctx)
}

// rivalAmong returns a broker that has a cluster or a claim. One with this broker's address does not
// count: two containers that both advertise localhost:9092 can only be separate clusters.
func (p *Place) rivalAmong(others []zookeeper.Broker) (zookeeper.Broker, bool) {
	for _, b := range others {
		if b.State != zookeeper.Empty && b.Address != p.own.Address && !p.isPeer(b, p.quorum()) {
			return b, true
		}
	}
	return zookeeper.Broker{}, false
}

// largestCluster returns the addresses of one cluster's members. If there are several clusters, all
// empty brokers choose the same.
func (p *Place) largestCluster(others []zookeeper.Broker) []string {
	clusters := map[string][]string{}
	var ids []string
	for _, b := range others {
		if b.State == zookeeper.Member && b.Address != p.own.Address {
			clusters[b.Cluster], ids = append(clusters[b.Cluster], b.Address), append(ids, b.Cluster)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return clusters[slices.MaxFunc(ids, func(a, b string) int {
		return cmp.Or(cmp.Compare(len(clusters[a]), len(clusters[b])), cmp.Compare(a, b))
	})]
}

func (p *Place) startAlone(why error) {
	p.own.State = zookeeper.Empty
	p.log.Warn("starting without ZooKeeper, as a cluster of one broker. If other brokers belong to it, "+
		"start them on empty data directories with cluster.join="+p.own.Address, "reason", why.Error())
}

// IsClaiming reports whether Meet has won a claim, which must be confirmed.
func (p *Place) IsClaiming() bool { return p != nil && p.own.State == zookeeper.Claiming }

// ErrRival reports that a claimant must discard its cluster, and join that of another broker.
var ErrRival = errors.New("has another cluster")

// Confirm returns nil when the claim still holds, or has been won again, after the bootstrap of a cluster.
func (p *Place) Confirm(ctx context.Context, cluster string, node int32) error {
	p.own.Cluster, p.own.Node = cluster, node // brokers with cluster.join may have joined it already
	for {
		p.registered = "" // only a write proves that the session is alive, and that the server is current
		others, _, err := p.look(ctx)
		rival, hasRival := p.rivalAmong(others)
		switch {
		case err == nil && !hasRival:
			return nil
		case rival.Cluster != "":
			return fmt.Errorf("the broker at %s %w", rival.Address, ErrRival)
		case err == nil: // that broker has not bootstrapped yet, and may still withdraw
			err = fmt.Errorf("the broker at %s is bootstrapping another cluster", rival.Address)
		}
		if steady.Sleep(ctx, retryPause) != nil {
			return remedy.With(fmt.Errorf("cannot confirm this broker's new cluster through zookeeper.connect=%s: %w. It has served "+
				"no clients: start it again, and it discards that cluster and looks for the other brokers", p.cfg.Connect, err),
				remedy.Advice("Start this broker again with docker compose up -d."))
		}
	}
}
