package reach

import "testing"

func TestBackoffGrowsAndExpires(t *testing.T) {
	var b Backoff
	var now int64
	for _, seconds := range []int64{15, 30, 60, 120, 240, 480, 960, 960} {
		b = b.Next(now)
		if now += seconds * 1000; b.Allows(now-1) || !b.Allows(now) {
			t.Fatalf("the pause of %+v is not %d s", b, seconds)
		}
	}
	if now += forgetMs; !b.Next(now).Allows(now + firstPauseMs) {
		t.Error("the pause is still long after a quiet hour")
	}
}
