package console

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
)

// share is how much of the cluster a broker has.
type share struct {
	Leads, Replicas int
	Size            int64 // bytes on disk; 0 also if the broker does not tell
}

// brokerShare is the share of a broker now, and after the moves of a plan.
type brokerShare struct {
	Broker     int32
	Now, After share
}

// weighBrokers returns the shares of the brokers with these ids.
func weighBrokers(ids []int32, m kadm.Metadata, sizes map[client.Replica]int64, moves []placement) []*brokerShare {
	var all []*brokerShare
	known := map[int32]*brokerShare{}
	for _, id := range ids {
		known[id] = &brokerShare{Broker: id}
		all = append(all, known[id])
	}
	planned := map[client.TopicPartition]*placement{}
	for i := range moves {
		planned[moves[i].TopicPartition] = &moves[i]
	}
	for _, t := range m.Topics {
		for number, detail := range t.Partitions {
			p := client.TopicPartition{Topic: t.Topic, Partition: number}
			after, leader := detail.Replicas, detail.Leader
			if move := planned[p]; move != nil {
				after, leader = move.After, move.After[0]
			}
			if b := known[detail.Leader]; b != nil {
				b.Now.Leads++
			}
			if b := known[leader]; b != nil {
				b.After.Leads++
			}
			largest := int64(0)
			for _, id := range detail.Replicas {
				size := sizes[client.Replica{TopicPartition: p, Broker: id}]
				largest = max(largest, size)
				if b := known[id]; b != nil {
					b.Now.Replicas++
					b.Now.Size += size
				}
			}
			for _, id := range after {
				b := known[id]
				if b == nil {
					continue
				}
				b.After.Replicas++
				if size, ok := sizes[client.Replica{TopicPartition: p, Broker: id}]; ok {
					b.After.Size += size
				} else {
					b.After.Size += largest
				}
			}
		}
	}
	return all
}

// unevenness is what one broker has far more of than another.
type unevenness struct {
	What        string // leads or size, as the list of its partitions is sorted
	Most, Least *brokerShare
}

// findUnevenness compares the brokers that have the most and the least. Small differences are
// normal.
func findUnevenness(all []*brokerShare) (found []unevenness) {
	if len(all) < 2 {
		return nil
	}
	for _, kind := range []struct {
		name  string
		small int64
		value func(*brokerShare) int64
	}{
		{"leads", 2, func(b *brokerShare) int64 { return int64(b.Now.Leads) }},
		{"size", 1_000_000, func(b *brokerShare) int64 { return b.Now.Size }},
	} {
		order := func(x, y *brokerShare) int { return cmp.Compare(kind.value(x), kind.value(y)) }
		most, least := slices.MaxFunc(all, order), slices.MinFunc(all, order)
		if kind.value(most)-kind.value(least) > max(kind.small, kind.value(most)/4) {
			found = append(found, unevenness{kind.name, most, least})
		}
	}
	return found
}

// heldPartition is a partition of which a broker has a replica.
type heldPartition struct {
	client.TopicPartition
	Leads     bool
	IsOffline bool  // the partition has no leader
	Size      int64 // -1 if it is unknown
}

type heldPage struct {
	HideRemoval bool
	ID          int32
	Share       share
	Rows        []heldPartition
	Headings    []heading
	Pages       pager
	Partial     bool // the user may not see all topics
}

var heldColumns = []column[heldPartition]{
	textColumn("topic", "Topic", func(p *heldPartition) string { return p.Topic }),
	numberColumn("partition", "Partition", func(p *heldPartition) int32 { return p.Partition }),
	numberColumn("leads", "Role", func(p *heldPartition) int { return flag(p.Leads) }),
	numberColumn("size", "Size", func(p *heldPartition) int64 { return p.Size }),
}

// showHeld lists what a broker stores, the largest partitions first.
func showHeld(k *cluster, r *http.Request) (*page, error) {
	id, err := strconv.ParseInt(r.PathValue("broker"), 10, 32)
	if err != nil {
		return nil, notFound("Page not found.")
	}
	metadata, err := k.admin.Metadata(r.Context())
	if err != nil {
		return nil, err
	}
	state := k.ReadClusterState(r.Context(), &metadata)
	_, sizes := readDisks(r.Context(), state)
	p := &heldPage{ID: int32(id), Partial: state.CompleteView(r.Context()), HideRemoval: !k.linksCluster(kmsg.ACLOperationDescribe)}
	for _, t := range metadata.Topics.Sorted() {
		for _, detail := range t.Partitions.Sorted() {
			if !slices.Contains(detail.Replicas, p.ID) {
				continue
			}
			row := heldPartition{Leads: detail.Leader == p.ID, IsOffline: detail.Leader < 0, Size: -1,
				TopicPartition: client.TopicPartition{Topic: t.Topic, Partition: detail.Partition}}
			if size, ok := sizes[client.Replica{TopicPartition: row.TopicPartition, Broker: p.ID}]; ok {
				row.Size = size
				p.Share.Size += size
			}
			p.Share.Leads += flag(row.Leads)
			p.Share.Replicas++
			p.Rows = append(p.Rows, row)
		}
	}
	if p.Share.Replicas == 0 && state.Member(p.ID).Replicas == 0 && !slices.Contains(metadata.Brokers.NodeIDs(), p.ID) {
		return nil, notFound("Broker %d does not exist.", id)
	}
	slices.SortStableFunc(p.Rows, func(one, other heldPartition) int { return cmp.Compare(other.Size, one.Size) })
	p.Headings = sortRows(r, "sort", p.Rows, heldColumns)
	p.Rows, p.Pages = pageOf(r, p.Rows)
	return &page{Template: "held", Title: "Partitions of broker " + r.PathValue("broker"), Section: "brokers",
		Data: p}, nil
}
