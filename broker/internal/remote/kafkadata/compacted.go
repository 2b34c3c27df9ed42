package kafkadata

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"weir/broker/internal/remote/kafkadata/directory"
	"weir/internal/text/lazyregexp"
	"weir/protocol/record"
)

// keyedStore is a kind of topic that its application requires to be compacted.
type keyedStore struct {
	word string // is in the usual names of such topics
	// Every key of the topic matches keys, and at least one matches proof.
	keys, proof func() *regexp.Regexp
}

var (
	schemaKey = lazyregexp.New(`^\{.*"keytype"\s*:\s*"[A-Z_]+".*\}$`)
	offsetKey = lazyregexp.New(`^(\{"schema":null,"payload":)?\["[^"]+",\s*(\{.*\}|null)\]\}?$`)

	// keyedStores are the topic of schema registries and those of Kafka Connect.
	keyedStores = []keyedStore{
		{"schema", schemaKey, schemaKey},
		{"offset", offsetKey, offsetKey},
		{
			"config",
			lazyregexp.New(`^(session-key|(connector|task|tasks-fencing|commit|target-state|restart|logger-cluster)-.+)$`),
			lazyregexp.New(`^(session-key$|commit-)`),
		},
		{
			"status",
			lazyregexp.New(`^status-(connector|task|topic)-.`),
			lazyregexp.New(`^status-connector-`),
		},
	}
	// connectWord is what differs between the names of the topics of one Connect cluster.
	connectWord = lazyregexp.New(`(?i)configs?|offsets?|status(es)?`)
)

// findCompacted sets d.compacted and d.onceCompacted for the topics of a cluster with ZooKeeper.
// Compaction deletes records, so it needs proof. A name or an entry in cleaner-offset-checkpoint
// only selects the topics whose keys are read: Kafka keeps the entry when cleanup.policy changes.
func (d *Data) findCompacted(places map[directory.Partition]place, topics map[string]int32) error {
	cleaned := map[string]bool{}
	for i := range d.cfg.Dirs {
		offsets, err := d.cfg.Dirs[i].ReadOffsets(d.cfg.FS, directory.Compacted)
		if err != nil {
			return err
		}
		for p := range offsets {
			cleaned[p.Topic] = true
		}
	}
	var empty []string
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		if isHidden(topic) {
			continue
		}
		var isProven, isEmpty bool
		for _, store := range keyedStores {
			if !isProven && (cleaned[topic] || strings.Contains(strings.ToLower(topic), store.word)) {
				isProven, isEmpty = d.matchKeys(places, topic, topics[topic], store)
			}
		}
		switch {
		case isProven:
			d.compacted = append(d.compacted, topic)
		case isEmpty && connectWord().MatchString(topic):
			empty = append(empty, topic)
		case cleaned[topic]:
			d.onceCompacted = append(d.onceCompacted, topic)
		}
	}
	// Connect does not start unless all three topics are compacted, and one can be without records.
	stem := func(topic string) string { return connectWord().ReplaceAllString(topic, "*") }
	for _, topic := range empty {
		if slices.ContainsFunc(d.compacted, func(proven string) bool { return stem(proven) == stem(topic) }) {
			d.compacted = append(d.compacted, topic)
		}
	}
	return nil
}

// errStopReading ends readFrom early.
var errStopReading = errors.New("stop reading")

// matchKeys reports whether the keys of a topic prove that it is such a store. Records that cannot
// be read prove nothing.
func (d *Data) matchKeys(
	places map[directory.Partition]place, topic string, partitions int32, store keyedStore,
) (isProven, isEmpty bool) {
	isEmpty = true
	match := func(b record.Batch) error {
		if b.Control() {
			return nil
		}
		matches := true
		err := record.Records(b, func(r *record.Record) bool {
			isEmpty = false
			isProven = isProven || store.proof().Match(r.Key)
			matches = store.keys().Match(r.Key)
			return matches
		})
		if !matches {
			return errStopReading
		}
		return err
	}
	for n := range partitions {
		at, ok := places[directory.Partition{Topic: topic, Index: n}]
		if !ok {
			continue
		}
		files, err := at.open(d.cfg.FS)
		if err != nil || readFrom(files, files.Start(), match) != nil {
			return false, false
		}
	}
	return isProven, isEmpty
}
