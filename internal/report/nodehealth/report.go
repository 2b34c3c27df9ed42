package nodehealth

import (
	"fmt"
	"strings"
)

// State is the state of a directory that cannot be written for now.
type State string

// The states of a directory. A healthy directory has none.
const (
	Hung State = "hung" // writes or syncs do not return
	Full State = "full"
)

// Dir is a log directory or the metadata directory.
type Dir struct {
	Path  string `json:"path"`
	State State  `json:"state"`
}

// Report is what a node knows about itself. The zero value is a healthy node.
type Report struct {
	Dirs []Dir `json:"dirs,omitempty"` // only those that are hung or full
	// Failed are the log directories that are offline until a restart. They are not in Dirs, because
	// the broker stays ready with its other directories.
	Failed  []string `json:"failed,omitempty"`
	Damaged int      `json:"damaged,omitempty"` // replicas with damage that is not repaired yet
	// FirstDamaged names some of them, as TOPIC-PARTITION.
	FirstDamaged []string `json:"firstDamaged,omitempty"`
}

// String lists the problems. It is empty for a healthy node.
func (r Report) String() string {
	var problems []string
	for _, d := range r.Dirs {
		problems = append(problems, fmt.Sprintf("the disk of %s is %s", d.Path, d.State))
	}
	for _, path := range r.Failed {
		problems = append(problems, fmt.Sprintf("log directory %s has failed", path))
	}
	if r.Damaged > 0 {
		problems = append(problems, fmt.Sprintf("damaged replicas: %d", r.Damaged))
	}
	return strings.Join(problems, "; ")
}
