package doctor

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"weir/protocol"
)

// needed are the requests that every producer or consumer sends.
var needed = []kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.Metadata,
	kmsg.OffsetCommit, kmsg.OffsetFetch,
	kmsg.FindCoordinator, kmsg.JoinGroup, kmsg.Heartbeat, kmsg.SyncGroup}

// CheckRelease returns an error if the doctor does not know a release of Kafka's clients.
func CheckRelease(release string) error {
	if release != "" && kversion.FromString(release) == nil {
		all := kversion.VersionStrings()
		return fmt.Errorf("unknown Kafka release %q: use a release from %s to %s", release,
			all[len(all)-1], all[0])
	}
	return nil
}

// release compares the client's release with the versions that the broker serves.
func (f *Facts) release() (p Problem, bad bool) {
	if f.Client.Release == "" {
		return Problem{}, false
	}
	apis := f.Bootstrap.APIs
	oldest := OldestClient(apis)
	if !serves(apis, f.Client.Release) {
		return Problem{ClientTooOld,
			fmt.Sprintf("The broker no longer serves clients of Kafka %s.", f.Client.Release),
			fmt.Sprintf("Update the client library to one that supports the protocol of Kafka %s or newer.",
				strings.TrimPrefix(oldest, "v"))}, true
	}
	// Clients since Kafka 4.0 have dropped the same old versions as the brokers (KIP-896).
	if major, _ := strconv.Atoi(strings.TrimPrefix(strings.Split(f.Client.Release, ".")[0],
		"v")); major >= 4 {
		for _, key := range needed {
			if api, _ := protocol.Lookup(int16(key)); apis[int16(key)].Max < api.Min {
				return Problem{BrokerTooOld,
					fmt.Sprintf("The broker is too old for clients of Kafka %s, which need "+
						"a broker of Kafka 2.1 or newer.", f.Client.Release),
					"Update the broker, or use a client library of Kafka 3.9 or older."}, true
			}
		}
	}
	return Problem{}, false
}

// OldestClient returns the oldest Kafka release whose clients the broker serves, or "" if there is
// none.
func OldestClient(apis map[int16]Range) string {
	oldest := ""
	for _, release := range kversion.VersionStrings() { // the newest first
		if !serves(apis, release) {
			break
		}
		oldest = release
	}
	return oldest
}

// serves reports whether a broker serves the newest request versions that clients of a release
// support.
func serves(apis map[int16]Range, release string) bool {
	client := kversion.FromString(release)
	for _, key := range needed {
		if newest, ok := client.LookupMaxKeyVersion(int16(key)); !ok ||
			newest < apis[int16(key)].Min {
			return false
		}
	}
	return true
}
