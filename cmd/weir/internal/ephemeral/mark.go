package ephemeral

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"weir/config"
	"weir/internal/sys/direntry"
)

// Flag is the origin of the settings that --ephemeral has chosen.
const Flag = "--ephemeral"

// markName is the file that marks a data directory as created for tests.
const markName = direntry.CreatedForTests

const markText = "weir broker --ephemeral found this directory empty, so a reset may remove its data.\n" +
	"Delete this file to prevent that.\n"

func dataDirs(s *config.Static) []string {
	return slices.Concat(s.LogDirs(), []string{s.MetadataLogDir()})
}

// MarkNew marks the data directories that are absent or empty as created for tests. An ephemeral
// broker calls it before it writes to them.
func MarkNew(s *config.Static) error {
	// All are read first, because one can be inside another.
	unused := slices.DeleteFunc(dataDirs(s), func(dir string) bool { return !isUnused(dir) })
	var errs []error
	for _, dir := range slices.Compact(unused) {
		err := os.MkdirAll(dir, 0o755)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, markName), []byte(markText), 0o644)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// isUnused reports whether a directory is absent, or as empty as a new file system.
func isUnused(dir string) bool {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	return len(entries) == 0 || len(entries) == 1 && entries[0].Name() == "lost+found"
}

// CheckReset returns nil if a broker with these settings may be reset. Otherwise the error says why
// not, and what to do. The user's own reset.enable decides. The default of --ephemeral covers only
// data that was created for tests.
func CheckReset(s *config.Static) error {
	if !s.Bool("reset.enable") {
		return errors.New("a reset removes all topics and records: to allow that, start the broker with " +
			"--set reset.enable=true")
	}
	if s.Origin("reset.enable") != Flag {
		return nil
	}
	const override = "or start the broker with --set reset.enable=true if that data may be removed"
	for _, dir := range dataDirs(s) {
		if _, err := os.Stat(filepath.Join(dir, markName)); err == nil {
			continue
		} else if !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("cannot tell whether %s was created for tests: %w", dir, err)
		}
		setting := "metadata.log.dir"
		if slices.Contains(s.List("log.dirs"), dir) {
			setting = "log.dirs"
		} else if slices.Contains(s.LogDirs(), dir) {
			setting = "log.dir"
		}
		return fmt.Errorf("a reset would remove all topics and records in %s, which was not created for tests: "+
			"unset %s (from %s) or specify an empty directory, %s", dir, setting, s.Origin(setting), override)
	}
	// Without this setting, a cluster deletes only the objects that it has written itself.
	if s.Bool("remote.restore.take.over") {
		return errors.New("a reset would delete another cluster's objects in tiered storage, which were not " +
			"created for tests: unset remote.restore.take.over, " + override)
	}
	return nil
}
