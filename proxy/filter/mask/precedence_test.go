package mask

import "testing"

func TestOtherNotationsDoNotWeakenAPathWithDots(t *testing.T) {
	var r rule
	for _, config := range []Rule{{Hash: []string{"$.e"}}, {Remove: []string{"e"}}, {Hash: []string{"/e", "e"}}} {
		config.Topics = []string{"*"}
		parsed, err := parseRule(config)
		if err != nil {
			t.Fatal(err)
		}
		r.paths = append(r.paths, parsed.paths...)
	}
	var x tracker
	if _, a := x.enterField(x.begin(r.paths), "e"); a == nil || a.kind != remove {
		t.Errorf("the action is %+v, want remove", a)
	}
}
