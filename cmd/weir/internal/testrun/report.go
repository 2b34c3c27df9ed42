package testrun

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/broker/control"
)

const reportTimeout = 10 * time.Second

// prepareReport removes the report of an earlier run, which would otherwise be taken for this one's. The
// extension protects a file that was meant as another argument.
func prepareReport(path string) error {
	if !slices.Contains([]string{".html", ".htm"}, strings.ToLower(filepath.Ext(path))) {
		return fmt.Errorf("--report %s: specify a file whose name ends with .html", path)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot replace the report: %w", err)
	}
	return nil
}

// saveReport returns a remark with the result.
func (c Control) saveReport(ctx context.Context, path string) string {
	var report control.Report
	ctx, cancel := context.WithTimeout(ctx, reportTimeout+summaryTimeout)
	defer cancel()
	err := c.Call(ctx, fmt.Sprintf("report/get?timeout_ms=%d", reportTimeout.Milliseconds()), struct{}{}, &report)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o777)
	}
	if err == nil {
		err = os.WriteFile(path, []byte(report.HTML), 0o666)
	}
	if err != nil {
		return "cannot save the report: " + err.Error()
	}
	return "the report is in " + path
}
