package dircheck

import (
	"strings"

	"weir/broker/internal/remote/kafkadata/directory"
	"weir/controller"
	"weir/internal/sys/direntry"
	"weir/wal"
)

// Report is the result of Check. Its JSON is the output of weir check --json.
type Report struct {
	Directory string `json:"directory"`
	Logs      int    `json:"logs"`
	Bytes     int64  `json:"bytes"` // of the segments that were verified
	// Damaged are the damaged ranges of partitions, which GiveUp can remove.
	Damaged []Range `json:"damaged"`
	// Errors are other damaged files, and files that could not be read.
	Errors []Note `json:"errors"`
	// Repairs are the defects that the next start repairs without help.
	Repairs []Note `json:"repairs"`
	// Strays is the data that Weir keeps, but does not serve.
	Strays []Stray `json:"strays"`
	// NotVerified is data that Check does not read.
	NotVerified []Note `json:"notVerified"`
	// GivenUp is what GiveUp has given up.
	GivenUp []Loss `json:"givenUp"`
	// Changes are made by Resync, RemoveStrays and SetDirectoryID.
	Changes []Note `json:"changes,omitempty"`

	path  string            // has Weir's data: Directory, or a directory below Kafka's
	image *controller.Image // nil unless the directory has intact metadata
	names []string          // of the logs
	// keepsStrayLogs is set if a stray log is unreadable, or if only set-aside cluster data identifies the directory.
	keepsStrayLogs bool
}

// Intact reports whether everything that Check verifies could be read, and needs no operator.
func (r *Report) Intact() bool { return len(r.Damaged) == 0 && len(r.Errors) == 0 }

// Log identifies a log. Topic is empty and Partition is -1 if it is not a partition's.
type Log struct {
	Name      string `json:"log"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

// Range is damage in a log. It has the offsets from From up to To, without To, and may have none.
type Range struct {
	Log
	From     int64  `json:"from"`
	To       int64  `json:"to"`
	File     string `json:"file"`
	Position int64  `json:"position"`
	Reason   string `json:"reason"`
	// Relate sets these from the metadata. Replicas is 0 if no metadata has the partition.
	Replicas int  `json:"replicas"`
	Tiered   bool `json:"tiered"`
}

// Note says something about a file or directory.
type Note struct {
	Path string `json:"path"`
	Text string `json:"text"`
}

// Stray is data that Weir keeps, but does not serve. The Path of abandoned objects is a prefix of their keys.
type Stray struct {
	Path   string `json:"path"`
	Kind   string `json:"kind"`
	Bytes  *int64 `json:"bytes"` // nil if unknown
	Remark string `json:"remark,omitempty"`
}

// The values of Stray.Kind.
const (
	kindSetAside    = "set-aside cluster data"
	kindStrayLog    = "log"
	kindQuarantined = "metadata"
	kindCutTail     = "cut tail"
	kindAbandoned   = "abandoned objects"
)

// Name returns what messages and the manual call the data.
func (s Stray) Name() string {
	switch s.Kind {
	case kindStrayLog:
		return "stray log"
	case kindQuarantined:
		return "quarantined metadata"
	}
	return s.Kind
}

// Loss is what was given up in one log. See wal.Loss.
type Loss struct {
	Log
	Ranges    []Range `json:"ranges"`
	Aborted   []Txn   `json:"abortedTransactions"`
	Open      []Txn   `json:"openTransactions"`
	Originals string  `json:"originals"`
}

// Txn is a transaction's intact records before a damaged range.
type Txn struct {
	ProducerID  int64 `json:"producerId"`
	FirstOffset int64 `json:"firstOffset"`
	LastOffset  int64 `json:"lastOffset"`
}

func logOf(name string) Log {
	if direntry.IsLog(name) {
		if p, ok := directory.ParsePartition(name[:strings.LastIndexByte(name, '.')]); ok {
			return Log{name, p.Topic, p.Index}
		}
	}
	return Log{Name: name, Partition: -1}
}

func rangesOf(name string, damage []wal.Damage) (all []Range) {
	for _, d := range damage {
		all = append(all, Range{
			Log: logOf(name), From: d.From, To: d.To, File: d.File, Position: d.Position, Reason: d.Reason,
		})
	}
	return all
}
