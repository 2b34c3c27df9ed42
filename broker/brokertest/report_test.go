package brokertest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestReportOfFailedTest(t *testing.T) {
	if os.Getenv("FAIL_ON_PURPOSE") != "" {
		for _, name := range []string{"passes", "fails/../here"} {
			t.Run(name, func(t *testing.T) {
				Control(t, Start(t)).Produce("orders", NewRecord{Value: []byte("<b>tea")})
				if name != "passes" {
					t.Fatal("on purpose")
				}
			})
		}
		return
	}
	dir := filepath.Join(t.TempDir(), "reports")
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestReportOfFailedTest$", "-test.timeout=2m")
	cmd.Env = append(os.Environ(), "WEIR_REPORT_DIR="+dir, "FAIL_ON_PURPOSE=1")
	output, _ := cmd.CombinedOutput() // it fails on purpose
	files, err := os.ReadDir(dir)
	if err != nil || len(files) != 1 || !strings.HasPrefix(files[0].Name(), "TestReportOfFailedTest_fails_here-") {
		t.Fatalf("the reports are %v, %v:\n%s", files, err, output)
	}
	path := filepath.Join(dir, files[0].Name())
	page, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(page), "<bdi>&lt;b&gt;tea</bdi>") || !strings.Contains(string(output), path) {
		t.Errorf("%v:\n%s\n%s", err, output, page)
	}
}
