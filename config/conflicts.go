package config

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// conflict describes settings that are valid by themselves but not together.
type conflict struct {
	key     string // the setting that the error names
	allowed string // describes the valid values to users
	kafka   string // Kafka's message to clients

	other        string // a second setting of the conflict, or ""
	otherAllowed string
}

// blameSource returns an error about a setting that the user set. The other one may have its
// default value.
func (c *conflict) blameSource(l *Layers) error {
	key, allowed := c.key, c.allowed
	if !l.Static.IsSet(key) && c.other != "" && l.Static.IsSet(c.other) {
		key, allowed = c.other, c.otherAllowed
	}
	return l.Static.badValue(key, l.String(key), allowed)
}

// checkTogether checks combinations of settings, as Kafka does when it starts.
func (s *Static) checkTogether() error {
	listeners, err := s.Listeners()
	if err != nil {
		return err
	}
	if err := s.checkRoles(listeners); err != nil {
		return err
	}
	l := Layers{Static: s}
	if err := l.checkDemands(listeners); err != nil {
		return err
	}
	if err := s.checkBranch(); err != nil {
		return err
	}
	if c := l.conflicts(); c != nil {
		return c.blameSource(&l)
	}
	return s.checkEarlyListeners(listeners)
}

// checkBranch refuses settings that name other nodes, or make this node less than a whole cluster.
func (s *Static) checkBranch() error {
	if len(s.List("branch")) == 0 {
		return nil
	}
	const alone = "unset if branch is set, because a branch is a single broker"
	voters, _ := ParseVoters(s.String("controller.quorum.voters"))
	switch {
	case len(s.List("cluster.join")) > 0:
		return s.badValue("cluster.join", s.String("cluster.join"), alone)
	case len(s.List(Follow)) > 0:
		return s.badValue(Follow, s.String(Follow),
			"unset if branch is set, because a branch does not follow its source")
	case len(voters) > 1:
		return s.badValue("controller.quorum.voters", s.String("controller.quorum.voters"), alone)
	case s.IsSet("process.roles") && len(s.List("process.roles")) < 2:
		return s.badValue("process.roles", s.String("process.roles"), alone)
	}
	return nil
}

// contradictions returns a warning about compaction lags that contradict each other. Kafka does not
// start with them. Weir does, because topics without settings of their own work.
func (s *Static) contradictions() []Warning {
	const low, high = "log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"
	l := Layers{Static: s}
	if l.Int64(low) <= l.Int64(high) {
		return nil
	}
	return []Warning{{Key: low,
		Text: low + "=" + l.String(low) + " is more than " + high + "=" + l.String(high) +
			": topics that inherit both cannot have configs of their own, so consumer groups and " +
			"transactions do not work"}}
}

// checkEarlyListeners checks that early.start.listeners names known listeners.
func (s *Static) checkEarlyListeners(listeners []Listener) error {
	const key = "early.start.listeners"
	for _, name := range s.List(key) {
		if !isBound(listeners, name) && !containsFold(s.List("controller.listener.names"), name) {
			return s.badValue(key, name, "limited to names in listeners and controller.listener.names")
		}
	}
	return nil
}

// checkLone refuses settings that name other nodes if process.roles is not set. Kafka does not
// start without process.roles. Weir starts as a cluster of one node, so that each of several nodes
// would form a cluster of its own.
func (s *Static) checkLone() error {
	if s.IsSet("cluster.join") {
		return nil
	}
	voters, _ := ParseVoters(s.String("controller.quorum.voters"))
	key := ""
	switch {
	case len(s.List("controller.quorum.bootstrap.servers")) > 1:
		key = "controller.quorum.bootstrap.servers"
	case len(voters) > 1, len(voters) == 1 && s.IsSet("node.id") && voters[0].ID != s.NodeID():
		key = "controller.quorum.voters"
	default:
		return nil
	}
	return s.badValue(key, s.String(key), OtherNodes)
}

// OtherNodes completes the error about a setting that names other nodes but needs process.roles.
const OtherNodes = "used together with process.roles, for example process.roles=broker,controller: " +
	"without roles, each node forms a cluster of its own"

// checkRoles checks that the listeners and voters fit process.roles. Files for ZooKeeper have no
// process.roles: with them, a node is a cluster of one.
func (s *Static) checkRoles(listeners []Listener) error {
	if !s.IsSet("process.roles") {
		return s.checkLone()
	}
	roles := s.List("process.roles")
	clients := 0
	controllers := 0
	for _, l := range listeners {
		if l.Controller {
			controllers++
		} else {
			clients++
		}
	}
	isBroker, isController := slices.Contains(roles, "broker"), slices.Contains(roles, "controller")
	const key, names = "listeners", "controller.listener.names"
	switch {
	case isBroker && clients == 0:
		return s.badValue(key, s.String(key), "at least one listener that is not one of "+names)
	case !isBroker && clients > 0:
		return s.badValue(key, s.String(key),
			"limited to the listeners in "+names+", because process.roles is controller")
	case !isController && controllers > 0:
		return s.badValue(key, s.String(key),
			"free of the listeners in "+names+", because process.roles is broker")
	case !isController && !s.IsSet(names):
		return s.badValue(names, "", "at least one name, because process.roles is broker")
	}
	if isController && s.IsSet(key) {
		for _, name := range s.List(names) {
			if !isBound(listeners, name) {
				return s.badValue(names, name, "limited to names in "+key)
			}
		}
	}
	return s.checkVoters(isController)
}

func isBound(listeners []Listener, name string) bool {
	for _, l := range listeners {
		if strings.EqualFold(l.Name, name) {
			return true
		}
	}
	return false
}

// checkVoters checks that a controller is in controller.quorum.voters, and that a node without that
// role is not.
func (s *Static) checkVoters(isController bool) error {
	voters, _ := ParseVoters(s.String("controller.quorum.voters"))
	member := false
	for _, v := range voters {
		member = member || v.ID == s.NodeID()
	}
	id := strconv.Itoa(int(s.NodeID()))
	switch {
	case len(voters) == 0:
		return nil
	case isController && !member:
		return s.badValue("node.id", id,
			"an id in controller.quorum.voters, because process.roles has controller")
	case !isController && member:
		return s.badValue("node.id", id,
			"an id that is not in controller.quorum.voters, because process.roles is broker")
	}
	return nil
}

// conflicts returns the first conflict between the effective broker settings, or nil.
func (l *Layers) conflicts() *conflict {
	whole := l.Int64
	switch {
	case l.Has("log.roll.ms") && whole("log.roll.ms") < 1:
		return &conflict{
			key:     "log.roll.ms",
			allowed: "at least 1",
			kafka:   "requirement failed: log.roll.ms must be greater than or equal to 1",
		}
	case l.Has("log.roll.jitter.ms") && whole("log.roll.jitter.ms") < 0:
		return &conflict{
			key:     "log.roll.jitter.ms",
			allowed: "at least 0",
			kafka:   "requirement failed: log.roll.jitter.ms must be greater than or equal to 0",
		}
	case l.retentionMs() == 0:
		return &conflict{key: l.retentionKey(), allowed: "-1, for no limit, or at least 1",
			kafka: "requirement failed: log.retention.ms must be unlimited (-1) or, greater " +
				"than or equal to 1"}
	case whole("log.cleaner.threads") == 0:
		return &conflict{key: "log.cleaner.threads", allowed: "at least 1", kafka: "/ by zero"}
	case whole("log.cleaner.dedupe.buffer.size")/whole("log.cleaner.threads") <= 1024*1024:
		return &conflict{
			key:     "log.cleaner.dedupe.buffer.size",
			allowed: "more than 1048576 for each of log.cleaner.threads",
			kafka: "requirement failed: log.cleaner.dedupe.buffer.size must be at least 1MB per " +
				"cleaner thread.",
			other:        "log.cleaner.threads",
			otherAllowed: "fewer than one for each 1048576 of log.cleaner.dedupe.buffer.size",
		}
	case whole("queued.max.request.bytes") > 0 &&
		whole("queued.max.request.bytes") < whole("socket.request.max.bytes"):
		return &conflict{
			key:     "queued.max.request.bytes",
			allowed: "-1 or at least socket.request.max.bytes",
			kafka: "requirement failed: queued.max.request.bytes must be larger or equal to " +
				"socket.request.max.bytes",
			other:        "socket.request.max.bytes",
			otherAllowed: "at most queued.max.request.bytes",
		}
	case whole("max.connections.per.ip") == 0 && l.String("max.connections.per.ip.overrides") == "":
		return &conflict{key: "max.connections.per.ip",
			allowed: "above 0 unless max.connections.per.ip.overrides is set",
			kafka: "requirement failed: max.connections.per.ip can be set to zero only if " +
				"max.connections.per.ip.overrides property is set."}
	case whole("connections.max.idle.ms") >= 0 &&
		whole("connection.failed.authentication.delay.ms") >= whole("connections.max.idle.ms"):
		return &conflict{
			key:     "connection.failed.authentication.delay.ms",
			allowed: "less than connections.max.idle.ms",
			kafka: "requirement failed: connection.failed.authentication.delay.ms=" +
				l.String("connection.failed.authentication.delay.ms") +
				" should always be less than connections.max.idle.ms=" +
				l.String("connections.max.idle.ms") +
				" to prevent failed authentication responses from timing out",
			other:        "connections.max.idle.ms",
			otherAllowed: "-1, for no limit, or more than connection.failed.authentication.delay.ms",
		}
	}
	c := replicaConflict(whole("replica.fetch.wait.max.ms"), whole("replica.socket.timeout.ms"),
		whole("replica.lag.time.max.ms"))
	if c != nil {
		return c
	}
	if c = l.cordonConflict(); c != nil {
		return c
	}
	return l.groupConflicts()
}

// replicaConflict compares how long a leader may wait for records with how long its followers wait.
func replicaConflict(fetchWait, socketTimeout, lag int64) *conflict {
	switch {
	case fetchWait > socketTimeout:
		return &conflict{
			key:     "replica.socket.timeout.ms",
			allowed: "at least replica.fetch.wait.max.ms",
			kafka: "requirement failed: replica.socket.timeout.ms should always be at least " +
				"replica.fetch.wait.max.ms to prevent unnecessary socket timeouts",
			other:        "replica.fetch.wait.max.ms",
			otherAllowed: "at most replica.socket.timeout.ms",
		}
	case fetchWait > lag:
		return &conflict{
			key:     "replica.fetch.wait.max.ms",
			allowed: "at most replica.lag.time.max.ms",
			kafka: "requirement failed: replica.fetch.wait.max.ms " +
				"should always be less than or equal to replica.lag.time.max.ms to prevent " +
				"frequent changes in ISR",
			other:        "replica.lag.time.max.ms",
			otherAllowed: "at least replica.fetch.wait.max.ms",
		}
	}
	return nil
}

// CordonedLogDirs names the log directories of a broker that get no new partitions (KIP-1066).
const CordonedLogDirs = "cordoned.log.dirs"

// Cordoned reports whether a log directory gets no new partitions.
func (l *Layers) Cordoned(dir string) bool {
	cordoned := l.List(CordonedLogDirs)
	return slices.Contains(cleanPaths(cordoned), filepath.Clean(dir)) ||
		slices.Contains(cordoned, "*")
}

// cleanPaths returns paths in the form in which log directories are compared.
func cleanPaths(paths []string) []string {
	out := make([]string, len(paths))
	for i, p := range paths {
		out[i] = filepath.Clean(p)
	}
	return out
}

// cordonConflict checks that cordoned.log.dirs has log directories, or only *.
func (l *Layers) cordonConflict() *conflict {
	const key = CordonedLogDirs
	cordoned := l.List(key)
	if len(cordoned) == 1 && cordoned[0] == "*" {
		return nil
	}
	if slices.Contains(cordoned, "*") {
		return &conflict{
			key:     key,
			allowed: "* alone or log directories",
			kafka: "requirement failed: When cordoned.log.dirs is set to *, it must not " +
				"contain other values",
		}
	}
	var missing []string
	all := cleanPaths(l.Static.LogDirs())
	for _, dir := range cordoned {
		if !slices.Contains(all, filepath.Clean(dir)) {
			missing = append(missing, dir)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return &conflict{key: key,
		allowed: "directories of log.dirs",
		kafka: "requirement failed: All entries in cordoned.log.dirs must be present in " +
			"log.dirs or log.dir. " +
			"Missing entries : " + strings.Join(missing, ", ")}
}

// groupConflicts checks the group defaults against the limits that the broker sets for groups.
func (l *Layers) groupConflicts() *conflict {
	atMost := func(key, high string) *conflict {
		if l.Int64(key) <= l.Int64(high) {
			return nil
		}
		return &conflict{
			key:          key,
			allowed:      "at most " + high,
			kafka:        key + " must be less than or equal to " + high,
			other:        high,
			otherAllowed: "at least " + key,
		}
	}
	atLeast := func(key, low string) *conflict {
		if l.Int64(key) >= l.Int64(low) {
			return nil
		}
		return &conflict{
			key:          key,
			allowed:      "at least " + low,
			kafka:        key + " must be greater than or equal to " + low,
			other:        low,
			otherAllowed: "at most " + key,
		}
	}
	found := []*conflict{atLeast("group.share.max.share.sessions", "group.share.max.size")}
	for _, b := range groupBounds {
		key := b.broker()
		if b.low != "" {
			found = append(found, atLeast(key, b.low))
		}
		if b.low != "" && b.high != "" {
			found = append(found, atMost(b.low, b.high))
		}
		if b.high != "" {
			found = append(found, atMost(key, b.high))
		}
	}
	for _, kind := range [...]string{"consumer", "share", "streams"} {
		beat, session := "group."+kind+".heartbeat.interval.ms", "group."+kind+".session.timeout.ms"
		if l.Int64(beat) >= l.Int64(session) {
			found = append(found, &conflict{
				key:          beat,
				allowed:      "less than " + session,
				kafka:        beat + " must be less than " + session,
				other:        session,
				otherAllowed: "more than " + beat,
			})
		}
	}
	const tags = "group.streams.rack.aware.assignment.tags"
	if items := SplitList(l.String(tags)); len(l.List(tags)) < len(items) {
		found = append(found, &conflict{
			key:     tags,
			allowed: "a list without duplicates",
			kafka:   tags + " must not contain duplicate tag keys.",
		})
	}
	for _, c := range found {
		if c != nil {
			return c
		}
	}
	return nil
}
