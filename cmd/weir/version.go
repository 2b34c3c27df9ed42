package main

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
)

// release is the version of the next release.
const release = "0.1.0-dev"

// The linker can set these, for example with -ldflags "-X main.commit=0961f29".
var (
	version string // replaces release and commit
	commit  string // make sets it: Go itself records no commit in a git worktree
)

func versionCommand(p process) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version and the commit of this program",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprintln(p.out, versionLine())
			return err
		},
	}
}

func versionLine() string {
	return fmt.Sprintf("weir %s, as Apache Kafka 4.4, %s %s/%s",
		programVersion(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

func programVersion() string {
	info, _ := debug.ReadBuildInfo()
	return versionText(info)
}

// versionText returns the version. If the commit is known, it follows after a plus sign. info may
// be nil.
func versionText(info *debug.BuildInfo) string {
	if version != "" {
		return version
	}
	built := commit
	if built == "" && info != nil {
		set := map[string]string{}
		for _, s := range info.Settings {
			set[s.Key] = s.Value
		}
		built = set["vcs.revision"]
		built = built[:min(len(built), 12)]
		if set["vcs.modified"] == "true" {
			built += "-dirty"
		}
	}
	if built == "" {
		return release
	}
	return release + "+" + built
}
