package promises

import (
	"maps"
	"slices"
	"strings"
	"testing"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) { compat.Main(m) }

// release is the commit whose behavior the working tree must keep.
const release = "994f6ac"

// corrections has the differences that correct a wrong result of the release, as a failure names them.
// Each value quotes at least three words of the entry in CHANGELOG.md.
var corrections = map[string]string{
	`TestTranscripts/control: http POST $CONTROL_URL/groups/wait '{"group": "billing", "until": "caught_up", "members": 1}': ` +
		`output[0].hint`: "does not recommend quick configs to these clients",
	`TestTranscripts/commands: weir topics #2: lines[2]`: "The table calls that column `OFFSETS`",
}

const heading = "## From " + release + " or older"

// check fails for a difference without a correction, and for a correction without a difference.
func check(t *testing.T, found differences) {
	t.Helper()
	prefix := t.Name() + ": "
	for _, place := range slices.Sorted(maps.Keys(found)) {
		if corrections[prefix+place] == "" {
			t.Errorf("%s differs from %s:\n%s\nIf the release was wrong, describe the change under %q in CHANGELOG.md, "+
				"and add this to corrections_test.go:\n%#q: \"words of the entry\",", place, release, found[place], heading, prefix+place)
		}
	}
	for key := range corrections {
		if place, ok := strings.CutPrefix(key, prefix); ok && found[place] == "" {
			t.Errorf("%s does not differ from %s: remove its correction", place, release)
		}
	}
}

func TestCorrectionsHaveUpgradeNotes(t *testing.T) {
	_, notes, _ := strings.Cut(readFile(t, "../../CHANGELOG.md"), "\n"+heading+"\n")
	notes, _, _ = strings.Cut(notes, "\n## ")
	notes = strings.Join(strings.Fields(notes), " ")
	for key, quote := range corrections {
		if len(strings.Fields(quote)) < 3 || !strings.Contains(notes, quote) {
			t.Errorf("%s: CHANGELOG.md has no section %q with the words %q", key, heading, quote)
		}
	}
}
