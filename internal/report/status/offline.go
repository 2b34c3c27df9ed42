package status

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/nodehealth"
	"weir/internal/report/offline"
	"weir/internal/report/permits"
)

// ReadOffline asks a broker what the cluster's offline partitions wait for. Without Describe on the
// cluster, it covers only the topics that the user may describe.
func ReadOffline(ctx context.Context, b Requester) (offline.Diagnosis, error) {
	meta, err := call[*kmsg.MetadataResponse](ctx, b, &kmsg.MetadataRequest{Version: 12})
	if err != nil {
		return offline.Diagnosis{}, err
	}
	var survey *Survey
	visible := offline.FromMetadata(meta)
	if len(visible.WithoutDir) > 0 && !permits.LacksOnCluster(ctx, kmsg.ACLOperationDescribe) { // a survey is slow while a broker is offline
		survey, _ = ReadSurvey(ctx, b) // it only adds details
	}
	return survey.completeOffline(visible), nil
}

// completeOffline adds hidden topics to a diagnosis, and why directories are missing. s may be nil.
func (s *Survey) completeOffline(visible offline.Diagnosis) offline.Diagnosis {
	// A proxy with routes shows partitions of other clusters than the surveyed one.
	if s == nil || s.Offline.Partitions < visible.Partitions {
		return visible
	}
	d := s.Offline
	for _, id := range d.WithoutDir {
		switch report := s.Nodes[id]; {
		case report == nil:
		case len(report.Health.Failed) > 0,
			slices.ContainsFunc(report.Health.Dirs, func(dir nodehealth.Dir) bool { return dir.State == nodehealth.Full }):
			d.Failed = append(d.Failed, id)
		case len(report.Health.Dirs) == 0:
			d.Replaced = append(d.Replaced, id)
		}
	}
	return d
}
