package direntry

import (
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"weir/protocol"
)

// The fixed names. Earlier and later releases use them too, so none may change.
const (
	Metadata        = "__cluster_metadata"
	MetaProperties  = "meta.properties"
	CleanShutdown   = ".kafka_cleanshutdown"
	Running         = ".weir_running"
	History         = ".weir_history"
	UnfinishedReset = "reset.unfinished"
	WALCheckpoint   = "wal-checkpoint"
	ScrubCheckpoint = "scrub-checkpoint"

	UnconfirmedBootstrap = "bootstrap.unconfirmed"

	BranchPoint     = "branch-point"
	BranchCache     = "branch-cache"
	BranchDeletions = "branch-deletions"
	KafkaManifest   = "kafka-data"
	KafkaDeletions  = "kafka-deletions"
	KafkaIgnored    = "kafka-ignored"

	SetAside         = "set-aside"
	Lock             = ".lock"
	BootstrapRecords = "bootstrap.records"
	CreatedForTests  = "created-for-tests"
	HealthProbe      = ".weir_probe"
	WriteProbe       = ".probe" + TempSuffix
)

// The suffixes of other names.
const (
	FutureSuffix  = "-future"  // a log that is being copied from another log directory
	MergingSuffix = "-merging" // a log that is getting its partition's remote records
	MergedSuffix  = "-merged"  // the same, when it is complete
	StraySuffix   = "-stray"   // see Renamed
	DeleteSuffix  = "-delete"  // see Renamed
	CutSuffix     = "-cut"     // NAME.MS-cut is a cut tail whose log is gone
	TempSuffix    = ".tmp"     // a file that is about to replace the one without the suffix
)

// Kind is the class of an entry.
type Kind int

// The kinds from Log on belong to the cluster.
const (
	Foreign      Kind = iota // the user's or Apache Kafka's
	Temporary                // an incomplete file, which the next start removes
	Local                    // describes the directory or configures the next cluster, and outlives this one
	SetAsideData             // has the data of earlier clusters
	BesideKafka              // has a whole data directory inside one of Apache Kafka's

	Log
	StrayLog
	CutTail
	// DeletedLog proves that a log in WALCheckpoint was deleted and not lost, so they stay together.
	DeletedLog
	State
	// Source says where records are stored that the logs lack: in a branch's source, or in Kafka's segments.
	// Another cluster must not inherit them.
	Source
)

// BelongsToCluster reports whether such an entry moves with its cluster's data.
func (k Kind) BelongsToCluster() bool { return k >= Log }

func kindOfFixed(name string) Kind {
	switch name {
	case Metadata, MetaProperties, CleanShutdown, Running, History, UnfinishedReset, WALCheckpoint, ScrubCheckpoint, UnconfirmedBootstrap:
		return State
	case BranchPoint, BranchCache, BranchDeletions, KafkaManifest, KafkaDeletions, KafkaIgnored:
		return Source
	case Lock, BootstrapRecords, CreatedForTests, HealthProbe:
		return Local
	case SetAside:
		return SetAsideData
	}
	return Foreign
}

// KindOf classifies an entry at the top of a data directory. A suffix alone never makes it Weir's.
func KindOf(e fs.DirEntry) Kind {
	name := e.Name()
	replaced, isTemp := strings.CutSuffix(name, TempSuffix)
	_, isCutTail := ParseCutTail(name)
	switch {
	case IsLog(name): // it may be a symbolic link
		return Log
	case IsBesideKafka(name):
		return BesideKafka
	case e.IsDir() && IsRenamed(name, StraySuffix):
		return StrayLog
	case e.IsDir() && IsRenamed(name, DeleteSuffix):
		return DeletedLog
	case e.IsDir() && isCutTail:
		return CutTail
	case !e.IsDir() && (name == WriteProbe || isTemp && kindOfFixed(replaced) != Foreign):
		return Temporary
	case kindOfFixed(name) == Source && e.IsDir() && name != BranchCache: // users name directories kafka-data
		return Foreign
	}
	return kindOfFixed(name)
}

// HasOwnData reports whether an entry shows that Weir has stored data in its directory. Apache Kafka
// writes none of these.
func HasOwnData(e fs.DirEntry) bool {
	return e.Name() == Metadata || e.Name() == WALCheckpoint || IsLog(e.Name())
}

// IsLog reports whether name is that of a partition's log, or of a copy of one.
func IsLog(name string) bool {
	for _, suffix := range [...]string{FutureSuffix, MergingSuffix, MergedSuffix} {
		name = strings.TrimSuffix(name, suffix)
	}
	_, _, ok := ParseLog(name)
	return ok
}

// ParseLog parses TOPIC-PARTITION.TOPICID.
func ParseLog(name string) (topic protocol.UUID, partition int32, ok bool) {
	dot := strings.LastIndexByte(name, '.')
	dash := strings.LastIndexByte(name[:max(dot, 0)], '-')
	if dash <= 0 {
		return topic, 0, false
	}
	digits := name[dash+1 : dot]
	n, err := strconv.ParseInt(digits, 10, 32)
	if err != nil || strconv.Itoa(int(n)) != digits {
		return topic, 0, false
	}
	topic, err = protocol.ParseUUID(name[dot+1:])
	return topic, int32(n), err == nil
}

const (
	// MaxName is the maximum length of a name.
	MaxName = 255
	// RandomLen is the length of what Renamed puts before the suffix.
	RandomLen = 1 + 10
)

// Renamed returns the name of a stray or deleted log: NAME.XXXXXXXXXX-SUFFIX, with hexadecimal digits of
// random. It shortens NAME if necessary.
func Renamed(name, suffix string, random uint64) string {
	return fmt.Sprintf("%s.%010x%s", name[:min(len(name), MaxName-RandomLen-len(suffix))], random&(1<<40-1), suffix)
}

// IsRenamed reports whether name is a result of Renamed with that suffix.
func IsRenamed(name, suffix string) bool {
	rest, ok := strings.CutSuffix(name, suffix)
	dot := len(rest) - RandomLen
	return ok && dot > 0 && rest[dot] == '.' && strings.Trim(rest[dot+1:], "0123456789abcdef") == ""
}

// ParseCutTail returns the time in NAME.MS-cut.
func ParseCutTail(name string) (ms int64, ok bool) {
	name, ok = strings.CutSuffix(name, CutSuffix)
	dot := strings.LastIndexByte(name, '.')
	// Package wal's logs can have any name, but photos.2024-cut is the user's.
	if !ok || dot < 0 || !IsLog(name[:dot]) && len(name[dot+1:]) != len("1700000000000") {
		return 0, false
	}
	ms, err := strconv.ParseInt(name[dot+1:], 10, 64)
	return ms, err == nil
}

// FirstBesideKafka is the lowest number for BesideKafkaName.
const FirstBesideKafka = 9

// BesideKafkaName returns the name of a directory for Weir's data in one of Kafka's. Kafka does not start if
// a directory's name is not a partition's, but ignores partitions of Metadata other than the first.
func BesideKafkaName(n int) string { return Metadata + "-" + strconv.Itoa(n) }

// IsBesideKafka reports whether name is a result of BesideKafkaName.
func IsBesideKafka(name string) bool {
	digits, ok := strings.CutPrefix(name, Metadata+"-")
	if !ok {
		return false
	}
	n, err := strconv.Atoi(digits)
	return err == nil && n >= FirstBesideKafka
}
