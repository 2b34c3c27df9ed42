package config

import (
	"strconv"
	"strings"
	"time"

	"weir/internal/text/timestamp"
)

func checkGzipLevel(name, value string) string {
	if n, ok := parseWhole(value, Int); ok && (n == -1 || n >= 1 && n <= 9) {
		return ""
	}
	return "Invalid value " + value + " for configuration " + name +
		": Value must be between 1 and 9 or equal to -1"
}

func checkThrottled(name, value string) string {
	items := SplitList(value)
	if len(items) == 0 || len(items) == 1 && items[0] == "*" {
		return ""
	}
	for _, item := range items {
		partition, broker, ok := strings.Cut(item, ":")
		if !ok || !allDigits(partition) || !allDigits(broker) {
			return "Invalid value [" + strings.Join(items,
				", ") + "] for configuration " + name + ": " + name +
				" must be the literal '*' or a list of replicas in the following format: " +
				"[partitionId]:[brokerId],[partitionId]:[brokerId],..."
		}
	}
	return ""
}

func allDigits(s string) bool {
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	return s != ""
}

// Voter is an entry of controller.quorum.voters.
type Voter struct {
	ID   int32
	Host string // without brackets
	Port int32
}

// ParseVoters parses the value of controller.quorum.voters: id@host:port entries, separated by
// commas.
func ParseVoters(value string) ([]Voter, bool) {
	var voters []Voter
	for _, item := range SplitList(value) {
		id, address, ok := strings.Cut(item, "@")
		n, err := strconv.ParseInt(id, 10, 32)
		host, port, good := splitHostPort(address)
		if !ok || err != nil || n < 0 || !good || host == "" {
			return nil, false
		}
		voters = append(voters, Voter{ID: int32(n), Host: host, Port: port})
	}
	return voters, true
}

func checkVoters(name, value string) string {
	if _, ok := ParseVoters(value); !ok {
		return "Invalid configuration value for " + name + ". Each entry should be in the form " +
			"`{id}@{host}:{port}`."
	}
	return ""
}

func checkNodeIDs(name, value string) string {
	for _, item := range SplitList(value) {
		if _, err := strconv.ParseUint(item, 10, 31); err != nil {
			return "Invalid value " + item + " for configuration " + name + ": it is not a node id"
		}
	}
	return ""
}

func checkClusterKey(name, value string) string {
	if len(value) < 16 {
		return "Invalid value for configuration " + name + ": it is shorter than 16 characters"
	}
	return ""
}

func checkHostPorts(name, value string) string {
	for _, item := range SplitList(value) {
		if host, _, ok := splitHostPort(item); !ok || host == "" {
			return "Failed to parse host name from " + item + " for the configuration " + name +
				". Each entry should be in the form \"{host}:{port}\""
		}
	}
	return ""
}

// splitHostPort splits host:port and [IPv6 address]:port. The host can be empty.
func splitHostPort(s string) (host string, port int32, ok bool) {
	colon := strings.LastIndexByte(s, ':')
	if colon < 0 {
		return "", 0, false
	}
	host = s[:colon]
	n, err := strconv.ParseUint(s[colon+1:], 10, 16)
	if err != nil {
		return "", 0, false
	}
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		host = host[1 : len(host)-1]
	} else if strings.Count(host, ":") == 1 {
		return "", 0, false
	}
	return host, int32(n), !strings.ContainsAny(host, " \t/@[]")
}

// parsePairs parses name:value pairs, separated by commas, as Kafka does. wrong is Kafka's error
// message, or "".
func parsePairs(key, text string) (pairs [][2]string, wrong string) {
	items := SplitList(text)
	// Java's String.split drops trailing empty items.
	for len(items) > 0 && items[len(items)-1] == "" {
		items = items[:len(items)-1]
	}
	for _, item := range items {
		colon := strings.LastIndexByte(item, ':')
		if colon < 0 {
			return nil, "Error parsing configuration property '" + key +
				"': begin 0, end -1, length " + strconv.Itoa(len(item))
		}
		pairs = append(pairs, [2]string{
			strings.TrimSpace(item[:colon]), strings.TrimSpace(item[colon+1:]),
		})
	}
	return pairs, ""
}

// checkConnectionLimits checks the host:number pairs of max.connections.per.ip.overrides.
func checkConnectionLimits(name, value string) string {
	pairs, wrong := parsePairs(name, value)
	for _, p := range pairs {
		if _, ok := parseWhole(p[1], Int); !ok {
			return `For input string: "` + p[1] + `"`
		}
	}
	return wrong
}

// checkCodec checks the number of a compression type.
func checkCodec(_, value string) string {
	if n, _ := parseWhole(value, Int); n < 0 || n > 4 {
		return "Unknown compression type id: " + strconv.FormatInt(n, 10)
	}
	return ""
}

func isResetDuration(value string) bool {
	text, ok := strings.CutPrefix(value, "by_duration:")
	if ok {
		_, ok = ResetDuration(text)
	}
	return ok
}

func checkShareReset(name, value string) string {
	if value == "latest" || value == "earliest" || isResetDuration(value) {
		return ""
	}
	return "Invalid value " + value + " for configuration " + name +
		": Invalid value `" + value + "` for configuration " + name +
		". The value must be either 'earliest', 'latest' or of the format " +
		"'by_duration:<PnDTnHnMn.nS>'."
}

// ResetDuration parses what follows by_duration: in an offset reset strategy. It is at most MaxDuration.
func ResetDuration(text string) (d time.Duration, ok bool) {
	d, ok = timestamp.ParseJavaDuration(text)
	return min(d, MaxDuration), ok && d >= 0
}

// checkClusterID accepts any word. Kafka's tools make ids of 16 bytes in base64, but since Kafka
// 4.0 they store every text, and compose files have names such as CLUSTER_ID=local.
func checkClusterID(name, value string) string {
	for _, c := range value {
		if c <= ' ' || c > '~' || c == '\\' {
			return "Invalid value " + value + " for configuration " + name + ": Not a word in ASCII"
		}
	}
	return ""
}
