package differential

import (
	"regexp"
	"strconv"
	"strings"
)

// free lists the fields that differ between any two brokers, even between two Kafka brokers. In a
// path, * matches any text.
var free = []struct {
	path string
	why  string
	same func(kafka, ours string) bool // condition that must still hold, or nil
}{
	{"*.ThrottleMillis", "a throttle depends on load", nil},
	{"*.ErrorMessage", "each broker has its own texts; programs read the error code", bothOrNeither},
	{"*.BatchIndexErrorMessage", "a text", bothOrNeither},
	{"*.ErrorRecords[*].ErrorMessage", "a text", bothOrNeither},
	{"*.ClusterID", "each cluster has its own", bothOrNeither},
	{"*Brokers[*].Host", "an address", nil},
	{"*Brokers[*].Port", "an address", nil},
	{"ApiVersions.FinalizedFeaturesEpoch", "an offset of the metadata log", sameSign},
	{"Fetch.SessionID", "a random number", sameSign},
	{"InitProducerID.ProducerID", "each cluster assigns ids in its own order", sameSign},
	{"Produce.Topics[*].Partitions[*].LogAppendTime", "the time, or -1", sameSign},
	{"ListOffsets.Topics[*].Partitions[*].Timestamp", "the broker's time in topics with LogAppendTime; the batches are compared instead", sameSign},
	{"DescribeProducers.Topics[*].Partitions[*].ActiveProducers[*].LastTimestamp", "a marker has the broker's time", sameSign},
	{"FindCoordinator.*Host", "an address", bothOrNeither},
	{"FindCoordinator.*Port", "an address", sameSign},
	{"JoinGroup.MemberID", "a random name", bothOrNeither},
	{"JoinGroup.LeaderID", "a random name", bothOrNeither},
	{"JoinGroup.Members[*].MemberID", "a random name", bothOrNeither},
	{"DescribeGroups.Groups[*].Members[*].MemberID", "a random name", bothOrNeither},
	{"LeaveGroup.Members[*].MemberID", "a random name", bothOrNeither},
	{"ConsumerGroupHeartbeat.MemberID", "a random name", bothOrNeither},
	{"DescribeQuorum.Nodes[*].Listeners[*].*", "an address", bothOrNeither},
	{"DescribeQuorum.*Timestamp", "a time", sameSign},
	{"DescribeQuorum.*LogEndOffset", "an offset of the metadata log", sameSign},
	{"DescribeQuorum.*HighWatermark", "an offset of the metadata log", sameSign},
	{"DescribeQuorum.*LeaderEpoch", "the number of elections", sameSign},
	{"DescribeQuorum.*ReplicaDirectoryID", "only Kafka has controller.quorum.voters here, whose voters have no directory ids", nil},
	{"DescribeLogDirs.Dirs[*].Dir", "a path", nil},
	{"DescribeLogDirs.Dirs[*].TotalBytes", "the size of a disk", sameSign},
	{"DescribeLogDirs.Dirs[*].UsableBytes", "the free space of a disk", sameSign},
	{"DescribeConfigs.Resources[*].Configs[*].Documentation", "written in each broker's own words", bothOrNeither},
	{"DescribeConfigs.Resources[1].Configs[listeners].*Value", "an address", bothOrNeither},
	{"DescribeConfigs.Resources[1].Configs[advertised.listeners]*", "an address, which only kafka.sh sets", nil},
	{"DescribeConfigs.Resources[1].Configs[controller.quorum.voters]*", "Kafka requires this setting; it contains an address", nil},
	{"DescribeConfigs.Resources[1].Configs[controller.listener.names]*", "Kafka requires this setting", nil},
	{"DescribeConfigs.Resources[1].Configs[log.dir*].*Value", "a path", bothOrNeither},
}

// known lists the differences that docs/reference/compatibility.md documents. says is a part of the sentence
// on that page; internal/repo/lint checks that the page contains it.
var known = []struct {
	key  int16
	path string
	says string
	same func(kafka, ours string) bool // condition that must still hold, or nil
}{
	{0, "Fetch.Topics[*].Partitions[*].RecordBatches[*].CRC", "Wrong offset deltas in uncompressed batches are corrected", nil},
	{0, "Fetch.Topics[*].Partitions[*].RecordBatches[*].Records", "Wrong offset deltas in uncompressed batches are corrected", sameButDeltas},
	{1, "Fetch.Topics[*].Partitions[*].RecordBatches", "whole batches only", sameWholeBatches},
	{21, "ListOffsets.Topics[~a].Partitions[0].Offset", "The maximum timestamp is that of an existing record", func(kafka, ours string) bool { return kafka == "9" && ours == "11" }},
	{3, "Metadata.Topics[*~new].*", "If the request creates a topic, the response already describes it", nil},
	{18, "ApiVersions.*Features*", "only the API keys and features that this broker supports", nil},
	{26, "EndTxn.ErrorCode", "a commit of a transaction that the coordinator has aborted", func(kafka, ours string) bool {
		return kafka == "48" && ours == "90" // INVALID_TXN_STATE and PRODUCER_FENCED
	}},
	{32, "DescribeConfigs.Resources[1].Configs[node.id].ConfigSynonyms*", "node.id and process.roles have defaults", nil},
	{32, "DescribeConfigs.Resources[1].Configs[process.roles].ConfigSynonyms*", "node.id and process.roles have defaults", nil},
	{35, "DescribeLogDirs.Dirs[0].Topics[*].Partitions[*].Size", "The sizes count the log's own framing", littleMore},
	{78, "ShareFetch.Topics[*].Partitions[*].CurrentLeader.*", "An error of a partition names a leader only if the leader has changed", noLeader},
	{79, "ShareAcknowledge.Topics[*].Partitions[*].CurrentLeader.*", "the response names a leader only if the leader has changed", noLeader},
}

// sameWholeBatches allows our response to omit the partial batch at the end.
func sameWholeBatches(kafka, ours string) bool {
	k, _, _ := strings.Cut(kafka, ",")
	o, rest, _ := strings.Cut(ours, ",")
	return k == o && rest == " 0 bytes more"
}

// sameButDeltas allows records of the same size to differ in up to four hexadecimal digits, which
// are the offset deltas.
func sameButDeltas(kafka, ours string) bool {
	different := 0
	for i := range min(len(kafka), len(ours)) {
		if kafka[i] != ours[i] {
			different++
		}
	}
	return len(kafka) == len(ours) && different <= 4
}

// noLeader allows our response to name no leader where Kafka's has zeros.
func noLeader(kafka, ours string) bool { return kafka == "0" && ours == "-1" }

// littleMore allows our log to be up to 5 % larger.
func littleMore(kafka, ours string) bool {
	k, err := strconv.Atoi(kafka)
	o, err2 := strconv.Atoi(ours)
	return err == nil && err2 == nil && o >= k && o <= k+k/20
}

func bothOrNeither(kafka, ours string) bool {
	missing := func(v string) bool { return v == "null" || v == "(absent)" || v == "" }
	return missing(kafka) == missing(ours)
}

func sameSign(kafka, ours string) bool { return sign(kafka) == sign(ours) }

func sign(v string) string {
	switch {
	case v == "0" || v == "(absent)":
		return v
	case strings.HasPrefix(v, "-"):
		return "a negative number"
	}
	return "a positive number"
}

func glob(pattern string) *regexp.Regexp {
	return regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + "$")
}

// allowed reports whether a difference is acceptable, in the response to a request with the API key
// key, in a case about the API key about.
func allowed(d difference, key, about int16) bool {
	for _, f := range free {
		if globs[f.path].MatchString(d.path) && (f.same == nil || f.same(d.kafka, d.ours)) {
			return true
		}
	}
	for i, k := range known {
		if (k.key == key || k.key == about) && globs[k.path].MatchString(d.path) && (k.same == nil || k.same(d.kafka, d.ours)) {
			used[i] = true
			return true
		}
	}
	return key == apiVersions && (notServedYet(d) || isForOldClients(d))
}

var (
	globs = map[string]*regexp.Regexp{}
	used  = map[int]bool{} // indexes of the known differences that occurred
)

func init() {
	for _, f := range free {
		globs[f.path] = glob(f.path)
	}
	for _, k := range known {
		globs[k.path] = glob(k.path)
	}
}

const apiVersions = 18

// mustServe lists the keys that ApiVersions must contain. It may omit other keys of Kafka.
var mustServe = []int16{0, 1, 2, 3, 8, 9, 10, 11, 12, 13, 14, 15, 16, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 32, 33, 35, 37, 42, 44, 47, 57, 60,
	61, 65, 66, 68, 69, 74, 75}

var apiKey = regexp.MustCompile(`^ApiVersions\.ApiKeys(\[(\d+)\](\..*)?)?$`)

// notServedYet allows ApiVersions to omit the keys that docs/reference/compatibility.md lists as unsupported.
// The versions of all other keys must equal Kafka's.
func notServedYet(d difference) bool {
	m := apiKey.FindStringSubmatch(d.path)
	if m == nil {
		return false
	}
	if m[1] == "" { // the number of keys
		return true
	}
	for _, key := range mustServe {
		if m[2] == itoa(key) {
			return false
		}
	}
	return d.ours == "(absent)"
}

var oldApiVersions = regexp.MustCompile(`\(ApiVersions v[0-2]\)$`)

// isForOldClients allows the response to old versions of ApiVersions to begin with the versions
// that Kafka 4 has removed, as docs/reference/compatibility.md says. TestOldRequests compares them with Kafka
// 3.9.
func isForOldClients(d difference) bool {
	return oldApiVersions.MatchString(d.step) && strings.HasSuffix(d.path, ".MinVersion") &&
		d.ours == "0"
}
