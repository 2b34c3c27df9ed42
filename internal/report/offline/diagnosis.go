package offline

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Diagnosis says why partitions have no leader. It names no topics. Its lists are sorted.
type Diagnosis struct {
	Partitions int `json:"partitions"`
	// Down have replicas of the partitions, and are offline.
	Down []int32 `json:"offlineBrokers,omitempty"`
	// WithoutDir are running, but without the log directory of a replica. Metadata does not say why.
	WithoutDir []int32 `json:"brokersWithoutDirectory,omitempty"`
	// Replaced are those of WithoutDir that report that all their present directories work.
	Replaced []int32 `json:"brokersOnNewDirectory,omitempty"`
	// Failed are those of WithoutDir that report a failed or full directory.
	Failed []int32 `json:"brokersWithFailedDirectory,omitempty"`
	// Directories are the ids of the missing ones that the reporting node would not give up.
	Directories []string `json:"awaitedDirectories,omitempty"`
	// Continues is set if it would give up all.
	Continues bool `json:"policyIsContinue,omitempty"`
}

// Add adds a partition without a leader. offlineReplicas and the running brokers must come from the
// same metadata: otherwise a broker that has just started seems to lack its directory.
func (d *Diagnosis) Add(replicas, offlineReplicas, running []int32) {
	d.Partitions++
	for _, id := range replicas {
		switch {
		case !slices.Contains(running, id):
			d.Down = insert(d.Down, id)
		case slices.Contains(offlineReplicas, id):
			d.WithoutDir = insert(d.WithoutDir, id)
		}
	}
}

func insert(ids []int32, id int32) []int32 {
	if i, found := slices.BinarySearch(ids, id); !found {
		return slices.Insert(ids, i, id)
	}
	return ids
}

// FromMetadata diagnoses the partitions of a response.
func FromMetadata(r *kmsg.MetadataResponse) (d Diagnosis) {
	var running []int32
	for _, b := range r.Brokers {
		running = append(running, b.NodeID)
	}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				d.Add(p.Replicas, p.OfflineReplicas, running)
			}
		}
	}
	return d
}
