package differential

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	compat "weir/compat-tests"
)

// oldPeerVersion is the last version of Kafka that serves clients before 2.1.
const oldPeerVersion = "3.9.1"

// oldPeerSettings are the defaults of Kafka 4 that differ from those of Kafka 3.9.
var oldPeerSettings = []string{"log.message.timestamp.after.max.ms=3600000"}

// TestOldRequests compares the versions that Kafka 4 has removed with Kafka 3.9. It runs the cases
// of TestRequests for these versions, and those of oldOnlyScripts.
func TestOldRequests(t *testing.T) {
	kafka := compat.SharedKafka(t, oldPeerVersion, slices.Concat(oldPeerSettings, settings, []string{briefJVM})...)
	skipProducerID0(t, kafka.Addr, "")
	ours := compat.Shared(t, settings...)
	run := strconv.FormatInt(time.Now().UnixMilli(), 36)
	start := time.Now().Add(-time.Hour).Truncate(time.Second).UnixMilli()
	for i, c := range slices.Concat(removedVersions(allScripts()), oldOnlyScripts) {
		for version := c.from; version <= c.to; version++ {
			t.Run(fmt.Sprintf("%02d/%s/v%d", c.key, strings.ReplaceAll(c.name, " ", "-"), version), func(t *testing.T) {
				prefix := fmt.Sprintf("o%s-%d-%d.", run, i, version)
				theirs := play(t, "Kafka", kafka.Addr, prefix, start, c, version)
				mine := play(t, "the broker", ours.Addr, prefix, start, c, version)
				theirs.isOld = true
				theirs.dropStored()
				mine.dropStored()
				compare(t, theirs, mine, c, version)
			})
		}
	}
	summarize(t)
}

// removedVersions returns the cases that begin with the lowest version of their API key, but with
// the versions below that.
func removedVersions(scripts []script) []script {
	lowest := map[int16]int16{}
	for _, c := range scripts {
		if v, ok := lowest[c.key]; !ok || c.from < v {
			lowest[c.key] = c.from
		}
	}
	var removed []script
	for _, c := range scripts {
		if c.from > 0 && c.from == lowest[c.key] && c.key < firstNewKey && hasOtherCases[c.key] == "" {
			c.from, c.to = 0, c.from-1
			removed = append(removed, c)
		}
	}
	return removed
}

// hasOtherCases says why the cases of some API keys do not suit their old versions.
var hasOtherCases = map[int16]string{
	0:  "old versions send message sets: see oldOnlyScripts",
	2:  "version 0 asks for another kind of offsets: see oldOnlyScripts",
	8:  "Kafka 3.9 answers several partitions in another order: see oldOnlyScripts",
	9:  "Kafka 3.9 answers several partitions in another order: see oldOnlyScripts",
	32: "the settings of the two releases differ",
}

// dropStored removes what the brokers have stored, because Kafka 3.9 stores offsets in another
// format.
func (s *session) dropStored() {
	s.answers = slices.DeleteFunc(s.answers, func(a answer) bool { return a.key == noKey })
}

// firstNewKey is the first API key that Kafka 3.9 does not serve in the versions of Kafka 4.
const firstNewKey = 76
