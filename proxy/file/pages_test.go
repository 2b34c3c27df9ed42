package file

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The page of each filter starts with a complete configuration file, or says where the lines of its
// example go. It explains the files that they name.
func TestFilterPages(t *testing.T) {
	pages, err := filepath.Glob("../../docs/reference/filters/*.md")
	if err != nil || len(pages) != len(filterFactories) {
		t.Errorf("%d pages for %d filters, error %v", len(pages), len(filterFactories), err)
	}
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		before, example, _ := strings.Cut(string(text), "```yaml")
		complete := strings.HasPrefix(example, "\nclusters:")
		if !complete && !strings.Contains(before, "below `filters` of a cluster") {
			t.Errorf("%s does not say where the lines of its example go", page)
		}
		for _, file := range []string{"keys.txt", "alice.conf"} {
			if strings.Contains(example, file) && !strings.Contains(string(text), "`"+file+"`") {
				t.Errorf("%s does not show the file %s", page, file)
			}
		}
	}
}
