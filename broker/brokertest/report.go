package brokertest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"

	"weir/broker/control"
)

// reportDir is resolved before a test can change the working directory.
var reportDir = func() (dir string) {
	if dir = os.Getenv("WEIR_REPORT_DIR"); dir != "" {
		dir, _ = filepath.Abs(dir) // without a working directory, no report is saved
	}
	return dir
}()

// saveReport saves the report of a failed test in reportDir, and returns its path.
func saveReport(test string, api *control.Control) (path string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), summaryTimeout)
	defer cancel()
	report, err := api.Report(ctx)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(reportDir, 0o777); err != nil {
		return "", err
	}
	name := regexp.MustCompile(`\W+`).ReplaceAllString(test, "_")
	path = filepath.Join(reportDir, fmt.Sprintf("%s-%08x.html", name[max(len(name)-100, 0):], rand.Uint32()))
	return path, os.WriteFile(path, []byte(report.HTML), 0o666)
}
