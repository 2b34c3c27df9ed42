package main

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"weir/cmd/weir/internal/container"
	"weir/cmd/weir/internal/tools"
	"weir/config"
	"weir/internal/sys/direntry"
)

// formatWithUsers formats the directories of a new broker if variables of the container image
// define users. SCRAM looks for users in the metadata of the cluster, and kafka-storage writes them
// there.
func formatWithUsers(ctx context.Context, environ []string, file string, s *config.Static, log *slog.Logger) error {
	credentials, err := container.Credentials(environ, s)
	if err != nil || len(credentials) == 0 {
		return err
	}
	if _, err := os.Stat(filepath.Join(s.MetadataLogDir(), direntry.MetaProperties)); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if file == "" {
		file = os.DevNull
	}
	id, _ := runStorage(ctx, "random-uuid")
	if text, code := runStorage(ctx, "format", "--ignore-formatted", "--cluster-id", id, "--config", file); code != 0 {
		log.Warn("the users that environment variables define have no SCRAM credentials: kafka-storage cannot format "+
			"the log directories", "error", text)
	}
	return nil
}

// runStorage runs kafka-storage, and returns its output and exit code.
func runStorage(ctx context.Context, args ...string) (string, int) {
	tool, _ := tools.Find("kafka-storage")
	var out bytes.Buffer
	code := tool.Run(ctx, args, tools.Streams{In: strings.NewReader(""), Out: &out, Err: &out})
	return strings.TrimSpace(out.String()), code
}
