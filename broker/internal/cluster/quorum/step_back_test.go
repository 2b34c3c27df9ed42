package quorum

import (
	"io"
	"slices"
	"testing"

	"weir/controller/succession"
)

func TestBetterVoters(t *testing.T) {
	healthy, ahead := report{nodeStatus: nodeStatus{Prompt: true}}, report{nodeStatus: nodeStatus{Prompt: true, End: 1}}
	full, slow := report{nodeStatus: nodeStatus{Prompt: true, Sick: true}}, report{}
	down := report{err: io.EOF}
	for name, test := range map[string]struct {
		others  []report // the nodes 2, 3 and so on
		canVote bool
		want    []int32
	}{
		"the longest log first":      {[]report{healthy, ahead}, false, []int32{3, 2}},
		"a full disk only votes":     {[]report{full, healthy}, false, []int32{3}},
		"all are full":               {[]report{full, full}, true, nil},
		"no majority is prompt":      {[]report{healthy, slow}, false, nil},
		"this node completes it":     {[]report{healthy, down}, true, []int32{2}},
		"a stopped node has no vote": {[]report{healthy, down}, false, nil},
		"a rejoining voter is none":  {[]report{{nodeStatus: healthy.nodeStatus, isUnfit: true}, healthy}, true, []int32{3}},
		"two voters":                 {[]report{healthy}, false, nil},
	} {
		for i := range test.others {
			test.others[i].ID = int32(i + 2)
		}
		var got []int32
		for _, r := range succession.Rank(betterVoters(test.others, test.canVote)) {
			got = append(got, r.ID)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: %v, want %v", name, got, test.want)
		}
	}
}
