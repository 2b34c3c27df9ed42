package controller

import (
	"strings"
	"testing"

	"weir/config"
)

func TestDefaultOfLostDataPolicy(t *testing.T) {
	static := func(sets string) *config.Static {
		source, err := config.FromSets(strings.Fields(sets))
		if err != nil {
			t.Fatal(err)
		}
		s, _, err := config.Resolve(source)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	const image, bucket = "internal.lost.data.policy.default=continue ", "remote.log.storage.system.enable=true"
	for _, c := range []struct {
		createdWith, now string
		onKafka          bool
		want             LostDataPolicy
	}{
		{image, image, false, ContinueWithoutData},
		{"", "lost.data.policy=continue", false, ContinueWithoutData},
		{image, image + "lost.data.policy=wait", false, WaitForData},
		{"lost.data.policy=continue", image, false, WaitForData},
		{"", image, false, WaitForData},
		{image, "", false, WaitForData},
		{image + bucket, image, false, WaitForData},
		{image, image + bucket, false, WaitForData},
		{image, image, true, WaitForData},
	} {
		origin := Origin{ID: 1 << 63, CreatedMs: 7}
		records := origin.Records(Config{Static: static(c.createdWith), ContinuesKafka: c.onKafka})
		img, _, err := Merge(NewImage(), append(BootstrapRecords("id", nil), records...), 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		if got := img.LostDataPolicy(static(c.now)); got != c.want || img.Origin() != origin {
			t.Errorf("%+v: policy %s, origin %v", c, got, img.Origin())
		}
	}
}
