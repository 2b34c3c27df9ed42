package weirtest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"time"
)

// reportDir is resolved before a test can change the working directory.
var reportDir = func() (dir string) {
	if dir = os.Getenv("WEIR_REPORT_DIR"); dir != "" {
		dir, _ = filepath.Abs(dir) // without a working directory, no report is saved
	}
	return dir
}()

// saveReport saves the report of a failed test in reportDir, and returns its path.
func (k *Kafka) saveReport() (path string, err error) {
	var report struct{ HTML string }
	if err := post(k.ControlURL+"/report/get?timeout_ms=2000", 3*time.Second, Fields{}, &report); err != nil {
		return "", err
	}
	if err := os.MkdirAll(reportDir, 0o777); err != nil {
		return "", err
	}
	name := regexp.MustCompile(`\W+`).ReplaceAllString(k.t.Name(), "_")
	path = filepath.Join(reportDir, fmt.Sprintf("%s-%08x.html", name[max(len(name)-100, 0):], rand.Uint32()))
	return path, os.WriteFile(path, []byte(report.HTML), 0o666)
}
