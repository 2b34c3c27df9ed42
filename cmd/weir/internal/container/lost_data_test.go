package container

import "testing"

func TestContinuesOnlyOutsideKubernetes(t *testing.T) {
	defer func(was bool) { kubernetes = was }(kubernetes)
	for isPod, want := range map[bool]string{false: "continue", true: ""} {
		kubernetes = isPod
		if got, _ := defaults("").Lookup("internal.lost.data.policy.default"); got != want {
			t.Errorf("in a pod: %t: the default policy is %q, want %q", isPod, got, want)
		}
	}
}
