package state

import "testing"

// TestGUID compares with the GUIDs that Confluent's registry 8 gives the same schemas.
func TestGUID(t *testing.T) {
	for want, v := range map[string]Version{
		"ef524ea1-b91e-7317-3d93-8ade36c1db32": {Text: `"int"`},
		"911df968-8f0a-2aa2-ba3d-3b4105b751fe": {Text: `"int"`, References: []Reference{{"n", "s", 258}, {"m", "t", 1}}},
		"1d1d1f70-2ee5-5e03-8ce5-4f3b6703c50f": {Text: `"int"`, Metadata: &Metadata{}},
		"6cefca12-97e3-bfa3-1157-94ac43d46220": {Text: `"int"`, Metadata: &Metadata{
			Tags:       map[string][]string{"b": {"y", "x", "y"}, "a": {"z"}},
			Properties: map[string]string{"q": "1", "p": "2"},
			Sensitive:  []string{"q", "p"},
		}},
		"cb4318f2-93cc-fad3-9e89-46e403805d89": {Text: `"int"`, RuleSet: &RuleSet{
			MigrationRules: []Rule{{Name: "up", Kind: "TRANSFORM", Mode: "UPGRADE", Type: "JSONATA",
				Expr: "$", Disabled: true}},
			DomainRules: []Rule{{Name: "check", Doc: "d", Kind: "CONDITION", Mode: "WRITE",
				Type: "CEL", Tags: []string{"PII", "A"}, Params: map[string]string{"k": "v", "a": "b"},
				Expr: "true", OnSuccess: "NONE", OnFailure: "DLQ"}},
		}},
	} {
		if got := v.GUID().String(); got != want {
			t.Errorf("got %s, want %s for %+v", got, want, v)
		}
		if id, ok := ParseGUID(want); !ok || id != v.GUID() {
			t.Errorf("%s is read as %s", want, id)
		}
	}
}
