package config

import (
	"slices"
	"strconv"
	"strings"
)

// repairValues replaces invalid values with which Kafka starts, and returns a warning for each. The
// reference is Kafka 4.4, or 2.8 and 3.9 if the configs are for ZooKeeper. It never changes a valid
// value, and does not apply to dynamic configs.
func (s *Static) repairValues() (warnings []Warning) {
	kept := make([]entry, 0, len(s.set))
	for _, e := range s.set {
		row := lookupBase(e.key)
		if row == nil || row.Weir || row.Check(e.value) == "" {
			kept = append(kept, e)
			continue
		}
		warn := func(effect string) {
			warnings = append(warnings, Warning{Key: e.key, Text: e.key + "=" + Redact(e.key, e.value) + " (set by " +
				e.origin + ") " + effect + ": it should be " + row.Allowed()})
		}
		if s.countsAsUnset(e) {
			warn("is ignored")
			continue
		}
		if value := s.repaired(row, e.value); value != "" && row.Check(value) == "" {
			warn("is read as " + Redact(e.key, value))
			e.value = value
		}
		kept = append(kept, e)
	}
	s.set = kept
	return warnings
}

// isForZooKeeper reports whether the configs are for Kafka 3.9 or earlier without KRaft.
func (s *Static) isForZooKeeper() bool {
	return s.Other("zookeeper.connect") != "" && s.Other("process.roles") == ""
}

// countsAsUnset reports whether Kafka does not use an invalid value, or took it for the default.
func (s *Static) countsAsUnset(e entry) bool {
	if _, ok := listenerBase(e.key); ok {
		return !slices.ContainsFunc(slices.Concat(s.List("listeners"), s.List("controller.listener.names")), func(item string) bool {
			name, _, _ := strings.Cut(item, "://")
			return strings.HasPrefix(strings.ToLower(e.key), listenerPrefix(name))
		})
	}
	if !s.isForZooKeeper() {
		return false
	}
	switch e.key {
	case "process.roles", "controller.listener.names", "group.consumer.assignors":
		return e.value == ""
	case "node.id", "remote.log.manager.copier.thread.pool.size", "remote.log.manager.expiration.thread.pool.size":
		return e.value == "-1"
	case "log.dir":
		return s.IsSet("log.dirs")
	}
	return false
}

// earlierMinimums are the lower bounds of Kafka 3.9 that Kafka 4 has raised.
var earlierMinimums = map[string]int64{"log.segment.bytes": 14, "metadata.log.segment.bytes": 12, "num.replica.fetchers": 0}

// repaired returns the value that comes closest to an invalid one. The result may be invalid too.
func (s *Static) repaired(row *Setting, value string) string {
	items := SplitList(value)
	switch least, wasLower := earlierMinimums[row.Name]; {
	case row.Name == "controller.quorum.voters", row.Name == "controller.quorum.bootstrap.servers":
		for i, item := range items {
			id := strings.IndexByte(item, '@') + 1
			items[i] = item[:id] + controllerAddress(item[id:])
		}
		return strings.Join(items, ",")
	case wasLower: // a KRaft file for Kafka 3 looks like one for Kafka 4
		if n, ok := parseWhole(value, row.Type); ok && n >= least {
			return strconv.FormatInt(max(n, row.Rule.Min), 10)
		}
	case !s.isForZooKeeper():
	case row.Name == "security.inter.broker.protocol":
		return strings.ToUpper(value)
	case row.Name == "compression.type":
		return strings.ToLower(value)
	case row.Type == List:
		return strings.Join(slices.DeleteFunc(items, func(item string) bool { return item == "" }), ",")
	}
	return value
}

// controllerAddress reads an address like Kafka, which skips a listener's name, and takes an empty
// host for the loopback interface.
func controllerAddress(address string) string {
	if _, rest, ok := strings.Cut(address, "://"); ok {
		address = rest
	}
	if strings.LastIndexByte(address, ':') == 0 {
		return "localhost" + address
	}
	return address
}
