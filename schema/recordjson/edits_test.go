package recordjson

import (
	"strings"
	"testing"
)

func TestChecksumComparesNumbersByValue(t *testing.T) {
	groups := []string{"12.50 12.5 1.25E+1 125e-1", "-12.5", "125", "1250 1250.0 1.25e3", "0 0.00 0e5", "0.05 5e-02",
		"0.5", `"125e-1"`, "1790000000000005001", "1790000000000005000", "1e99999999999", "1e99999999998"}
	seen := map[string]string{}
	for _, group := range groups {
		for n := range strings.FieldsSeq(group) {
			sum := Checksum([]byte(`{"a":[` + n + `]}`))
			if other, ok := seen[sum]; ok && other != group || sum == "invalid" {
				t.Errorf("%s has the checksum %s of %q", n, sum, other)
			}
			seen[sum] = group
		}
	}
	if len(seen) != len(groups) {
		t.Errorf("equal numbers have different checksums: %v", seen)
	}
}
