package cutover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/internal/sys/steady"
	"weir/protocol"
	"weir/proxy"
	"weir/proxy/file"
)

// Switch moves the clients of clusters to their standby. All clusters must have the same
// standby, because it can follow only when nobody writes to its source any more.
type Switch struct {
	Proxy     *proxy.Proxy
	Directory string // the state directory
	Now       bool   // does not wait for records that the standby lacks
	// CopyLimit is how long clients wait for the last records to be copied.
	CopyLimit time.Duration
	Out       io.Writer
}

const (
	// quietPolls is the number of consecutive polls without new records after which a source counts
	// as quiet. Elapsed time would not show that, because a busy proxy may not have polled.
	quietPolls = 5
	// maxBehind limits the records that the standby may lack when a switch begins: clients wait
	// until it has them.
	maxBehind = 1_000_000
	// transactionWait is how long the last offsets of groups take to be copied at most.
	transactionWait = 7 * time.Second
	// detachLimit bounds the time to detach all topics.
	detachLimit = 30 * time.Second
	pollPause   = 200 * time.Millisecond
)

// Run moves the clients of the named clusters. After an error, they go on where they were.
func (s *Switch) Run(ctx context.Context, names []string) error {
	if len(names) == 0 {
		return errors.New("no cluster was specified")
	}
	all, err := s.begin(ctx, names)
	defer func() {
		for _, x := range all {
			x.Cancel()
		}
	}()
	if err != nil {
		return err
	}
	c, err := connectTo(all[0].Upstream(), all[0].Dial)
	if err != nil {
		return err
	}
	defer c.Close()
	d := &Detacher{Client: c, Server: strings.Join(all[0].Upstream(), ","), Out: s.Out}
	following, err := d.states(ctx)
	if err != nil {
		return fmt.Errorf("cannot determine whether the standby follows another cluster: %w. The proxy needs "+
			"credentials with DescribeConfigs on the topics: see switch-sasl", err)
	}
	var empty *newFollower
	if len(following) == 0 {
		if empty, err = d.newFollower(ctx); err != nil {
			return err
		}
	}
	if s.Now {
		holdClients(all)
	} else if err := s.moveRecords(ctx, all, d, following, empty); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return s.complete(all, names, d, following, len(following) > 0 || empty != nil)
}

// moveRecords holds the clients, and waits until the standby has all records.
func (s *Switch) moveRecords(
	ctx context.Context, all []*proxy.Switching, d *Detacher, following map[string]string, empty *newFollower,
) error {
	present, err := connectTo(all[0].Present(), all[0].DialPresent)
	if err != nil {
		return err
	}
	defer present.Close()
	if empty != nil {
		if err := empty.awaitTopics(ctx, present, following); err != nil {
			return err
		}
	}
	if len(following) > 0 {
		if err := d.checkSource(ctx, following); err != nil {
			return err
		}
	}
	shared, err := sharedPartitions(ctx, present, d.Client)
	if err != nil {
		return fmt.Errorf("the last records cannot be compared: %w. To switch without them, use --now", err)
	}
	if len(following) > 0 {
		err = checkGroups(ctx, present, d.Client)
	} else { // no more records will come, so clients need not wait for the result
		err = checkEnds(ctx, present, d.Client, shared)
	}
	if err != nil {
		return err
	}
	if err := checkVisible(ctx, present, following); err != nil {
		return err
	}
	follows := len(following) > 0 || empty != nil
	if err := checkTopics(ctx, present, d.Client, following, follows, firstTopicsWait); err != nil {
		return err
	}
	holdClients(all)
	switch {
	case len(following) > 0:
		err = d.awaitRecords(ctx, following, s.CopyLimit)
	case empty != nil:
		err = empty.checkNoTopics(ctx, present)
	}
	if err != nil {
		return err
	}
	if err := checkEnds(ctx, present, d.Client, shared); err != nil {
		return err
	}
	return checkTopics(ctx, present, d.Client, nil, follows, min(firstTopicsWait, s.CopyLimit))
}

func holdClients(all []*proxy.Switching) {
	var clients sync.WaitGroup
	for _, x := range all {
		clients.Go(x.HoldClients)
	}
	clients.Wait()
}

// begin begins to switch clusters that have the same standby.
func (s *Switch) begin(ctx context.Context, names []string) ([]*proxy.Switching, error) {
	var all []*proxy.Switching
	for i, name := range names {
		x, err := s.Proxy.BeginSwitch(ctx, name)
		if err != nil {
			return all, err
		}
		all = append(all, x)
		if !slices.Equal(slices.Sorted(slices.Values(x.Upstream())), slices.Sorted(slices.Values(all[0].Upstream()))) {
			return all, fmt.Errorf("clusters %q and %q have different standbys: switch one after the other",
				names[0], names[i])
		}
	}
	return all, nil
}

// connectTo returns a client of a cluster that the proxy reaches with dial.
func connectTo(
	brokers []string, dial func(ctx context.Context, network, addr string) (net.Conn, error),
) (*client.Client, error) {
	p := client.Properties{
		"bootstrap.servers":      strings.Join(brokers, ","),
		"client.id":              "weir-proxy",
		"default.api.timeout.ms": "10000",
	}
	return client.NewService(p, "weir-proxy", io.Discard, kgo.Dialer(dial))
}

// sharedPartitions returns the partitions of topics that have the same id in two clusters. Their
// records have the same offsets in both, because one cluster has followed the other.
func sharedPartitions(ctx context.Context, a, b *client.Client) ([]client.TopicPartition, error) {
	inA, err := a.Topics(ctx)
	if err != nil {
		return nil, err
	}
	inB, err := b.Topics(ctx)
	if err != nil {
		return nil, err
	}
	ids := map[[16]byte]bool{}
	for i := range inB {
		ids[inB[i].TopicID] = inB[i].TopicID != [16]byte{}
	}
	var shared []client.TopicPartition
	for i := range inA {
		for _, p := range inA[i].Partitions {
			if ids[inA[i].TopicID] {
				shared = append(shared, client.TopicPartition{Topic: *inA[i].Topic, Partition: p.Partition})
			}
		}
	}
	return shared, nil
}

// checkGroups returns an error if a group has members in the standby, which does not copy its
// offsets then. After a switch back and forth, these are members that have gone without notice.
func checkGroups(ctx context.Context, present, standby *client.Client) error {
	here, err := present.ListGroups(ctx, nil, nil)
	if err != nil {
		return err
	}
	there, err := standby.ListGroups(ctx, nil, nil)
	if err != nil {
		return err
	}
	for _, g := range there {
		isActive := g.State != "Empty" && g.State != "Dead"
		if isActive && slices.ContainsFunc(here, func(h client.Group) bool { return h.ID == g.ID }) {
			return fmt.Errorf("the group %s has members in the standby, so its offsets are not copied: stop them, or "+
				"try again when their sessions have expired", g.ID)
		}
	}
	return nil
}

// checkEnds returns an error if a partition has more records in the present cluster than in the
// standby. That happens if the standby was detached some time ago. A partition that cannot be
// compared is an error too: it may be offline, or have been added after the standby was detached.
func checkEnds(ctx context.Context, present, standby *client.Client, shared []client.TopicPartition) error {
	if len(shared) == 0 {
		return nil
	}
	here, err := present.ListOffsets(ctx, shared, -1)
	if err != nil {
		return err
	}
	there, err := standby.ListOffsets(ctx, shared, -1)
	if err != nil {
		return err
	}
	for _, p := range shared {
		switch missing := here[p].Offset - there[p].Offset; {
		case client.Is(here[p].Err, protocol.UnknownTopicOrPartition): // deleted meanwhile
		case here[p].Err != nil:
			return unknownEnd(p, "the current cluster", here[p].Err)
		case here[p].Offset == 0: // nothing can be missing, even if the standby lacks the partition
		case there[p].Err != nil:
			return unknownEnd(p, "the standby", there[p].Err)
		case missing > 0:
			return fmt.Errorf("the standby lacks %d records of %s, and no longer follows the cluster. To switch "+
				"without them, use --now", missing, p)
		}
	}
	return nil
}

func unknownEnd(p client.TopicPartition, cluster string, err error) error {
	return fmt.Errorf("cannot read the end offset of %s in %s, so records may be missing: %w. "+
		"To switch without them, use --now", p, cluster, err)
}

// complete moves the clients, which wait now. It cannot be interrupted.
//
// The switch is remembered first. If the proxy is killed while topics are detached, it starts again
// with the standby, and detaches the other topics before clients go on: see FinishDetaching.
// Otherwise clients would write to the cluster that is no longer followed.
func (s *Switch) complete(
	all []*proxy.Switching, names []string, d *Detacher, following map[string]string, follows bool,
) error {
	before, err := file.ReadSwitched(s.Directory)
	if err != nil {
		return err
	}
	after := maps.Clone(before)
	moving := file.Switched{}
	for i, x := range all {
		moving[names[i]] = x.Upstream()
		if _, back := before[names[i]]; back {
			delete(after, names[i])
		} else {
			after[names[i]] = x.Upstream()
		}
	}
	if follows {
		err = moving.SaveDetaching(s.Directory)
	}
	if err == nil {
		err = after.Save(s.Directory)
	}
	if err == nil && follows {
		err = d.detachHeld(context.Background(), following, s.Now)
	}
	if err != nil {
		return errors.Join(err, before.Save(s.Directory), file.Switched{}.SaveDetaching(s.Directory))
	}
	if follows {
		// If this fails, the next start finds nothing to detach.
		_ = file.Switched{}.SaveDetaching(s.Directory)
	}
	for i, x := range all {
		x.Finish()
		fmt.Fprintf(s.Out, "%s: clients now use %s\n", names[i], strings.Join(x.Upstream(), ","))
	}
	return nil
}

// FinishDetaching completes switches during which the proxy was killed. The clusters have their
// standby as the upstream already, and their clients wait, because topics that still follow accept
// no records.
func (s *Switch) FinishDetaching(ctx context.Context, names []string) error {
	var errs []error
	for _, name := range names {
		x := s.Proxy.HeldClients(name)
		errs = append(errs, s.detachPresent(ctx, x))
		x.Cancel()
	}
	if err := errors.Join(errs...); err != nil {
		return err // the next start tries again
	}
	return file.Switched{}.SaveDetaching(s.Directory)
}

// detachPresent detaches the present cluster of x. It tries again for a while: the cluster may be
// starting too.
func (s *Switch) detachPresent(ctx context.Context, x *proxy.Switching) error {
	c, err := connectTo(x.Present(), x.DialPresent)
	if err != nil {
		return err
	}
	defer c.Close()
	d := &Detacher{Client: c, Server: strings.Join(x.Present(), ","), Out: s.Out}
	ctx, cancel := context.WithTimeout(ctx, detachLimit)
	defer cancel()
	for {
		following, err := d.states(ctx)
		if err == nil && len(following) > 0 {
			err = d.detachSoon(ctx, following)
		}
		if err == nil {
			return d.finishSwitch(ctx)
		}
		if steady.Sleep(ctx, pollPause) != nil {
			return err
		}
	}
}
