package stale

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// play runs a story about one partition. A step is "reset", "begin" to begin the next one early, "pause", "delete" for
// its topic, "evict" for the removal of all members, "restart" for the broker's process, "fixtures" for three
// records in the next reset, "skipped" to ask whether g has skipped records, or a connection, an operation and numbers.
// It ends with "!" if it must be found stale. Sessions last three seconds. A connection's name begins with its client
// id, and ends with ' on the second broker. All members are in group g. Commits without a member are for the group
// "other", except with "set".
func play(t *testing.T, story string) {
	var tracker Tracker
	id, now, conns, members := Partition{"t", 0}, time.Unix(1e9, 0), map[string]*Conn{}, []Member{}
	resets, logs := int32(0), map[Partition]Log{id: {OldEnd: 9}}
	for step := range strings.SplitSeq(story, ";") {
		words := strings.Fields(strings.TrimSuffix(step, "!"))
		if words[0] == "pause" {
			now = now.Add(2 * time.Second)
			continue
		}
		if words[0] == "delete" {
			logs = nil
			continue
		}
		if words[0] == "restart" {
			tracker = Tracker{}
			continue
		}
		if words[0] == "fixtures" {
			logs = map[Partition]Log{id: {OldEnd: 9, NewEnd: 3}}
			continue
		}
		if words[0] == "evict" {
			members = nil
			continue
		}
		if words[0] == "skipped" {
			if got := tracker.Skipped("g"); len(got) > 0 != strings.HasSuffix(step, "!") || tracker.Skipped("other") != nil {
				t.Fatalf("%q: got %v", step, got)
			}
			continue
		}
		if words[0] == "begin" {
			tracker.Begin()
			continue
		}
		if words[0] == "reset" {
			resets++
			if tracker.Generation()%2 == 0 {
				tracker.Begin()
			}
			tracker.End(&Reset{At: now, Logs: logs, Members: members, OldFloor: resets - 1, NewFloor: resets})
			logs = map[Partition]Log{id: {OldEnd: 9}}
			continue
		}
		name := words[0]
		if conns[name] == nil {
			conns[name] = &Conn{IsUntracked: name == "untracked"}
		}
		c, n, got := conns[name], []int64{-1, -1}, false
		tracker.Identify(c, []byte(name[:1]), int32(strings.Count(name, "'")), nil)
		for i, word := range words[2:] {
			n[i], _ = strconv.ParseInt(word, 10, 64)
		}
		switch operation, member, _ := strings.Cut(words[1], ":"); operation {
		case "join":
			members = append(members, Member{"g", member})
			tracker.Member(c, "g", member, true, now)
			tracker.SessionTimeout(c, 3*time.Second)
		case "heartbeat":
			tracker.Member(c, "g", member, false, now)
		case "leave":
			tracker.Left("g", member)
		case "fetch": // at an offset, and perhaps up to another one
			if got = tracker.Fetch(c, id, n[0], now); !got && n[1] > 0 {
				tracker.Deliver(c, id, n[1], tracker.Generation())
			}
		case "commit", "missing", "set", "force": // an offset, and perhaps its epoch
			group := "g"
			if member == "" && operation != "set" {
				group = "other"
			}
			x := Commit{Group: group, Member: member, Partition: id, Offset: n[0], Epoch: int32(n[1]), IsMissing: operation == "missing", At: now}
			x.LacksGeneration = operation == "force"
			got = tracker.Commit(c, x) != None
		case "fenced": // at an offset, with an epoch
			tracker.Fenced(c, id, n[0], int32(n[1]))
		case "latest":
			got = tracker.Listed(c, id, true, n[0], now) != n[0]
		case "time": // the offset of the first record after a time
			got = tracker.ListedByTime(c, id, n[0], now) != n[0]
		case "committed": // the offset of g, or of the group after the colon
			tracker.Committed(c, cmp.Or(member, "g"), id, n[0], tracker.Generation(), now)
		case "overtaken": // the offset of g, in a request that began before the last reset
			tracker.Committed(c, "g", id, n[0], tracker.Generation()-2, now)
		case "fault":
			tracker.Faulted(name[:1], false, now)
		case "stop": // its broker
			tracker.Stopping(c.broker)
			tracker.Closed(c)
		case "close":
			tracker.Closed(c)
		default:
			t.Fatalf("unknown step %q", step)
		}
		if got != strings.HasSuffix(step, "!") {
			t.Fatalf("%q: stale is %t", step, got)
		}
	}
}

func TestStories(t *testing.T) {
	const member = "a0 join:m; a0 committed -1; a1 fetch 0 3; "
	const manual = "a2 committed:other -1; a1 latest 0; a1 fetch 0 3; "
	const cut = member + "a1 fetch 3; a0 close; a1 close; evict; reset; "
	const expired, rejoins = cut + "pause; pause; reset; ", "a2 heartbeat:m; a2 join:n; a2 commit:n 6; "
	for name, story := range map[string]string{
		"removed member reconnects":       cut + "pause; reset; a2 fetch 3!",
		"session has expired":             expired + "a2 fetch 3",
		"member has left":                 member + "a0 leave:m; a0 close; a1 close; evict; reset; a2 fetch 3",
		"successor of a removed member":   cut + "a2 join:n; a2 committed -1; a3 fetch 0 3; a3 fetch 3; a2 commit:n 3",
		"namesake after a removed member": cut + "a2 fetch 0 5; a2 fetch 5; a2 close; reset; a3 fetch 5",
		"administrator after a crash": "a0 join:m; a0 committed:other 0; a1 fetch 0 3; a2 latest 3; a0 close; a1 close; evict; reset; " +
			"a2 commit 3",

		"asks during a reset":            member + "a1 fetch 3; begin; a2 committed 2; reset; a1 fetch 2!; a2 latest 0; a1 fetch 0",
		"reset overtakes a lookup":       member + "a1 fetch 3; reset; a0 overtaken 2; a1 fetch 2!; a0 latest 0; a1 fetch 0",
		"overtaken at its own position":  member + "a1 fetch 3; reset; a0 overtaken 3; a1 fetch 3!; a0 commit:m 3!",
		"asks again after the reset":     "begin; a0 committed 2; reset; a0 committed 2; a1 fetch 2",
		"administrator before the reset": "a0 committed 2; reset; a1 fetch 2",

		"retries at a new coordinator": member + "reset; a0 commit:m 3!; a1 fetch 0 3; a2' commit:m 3!; a2' commit:m 3",
		"later at a new coordinator":   member + "reset; a0 commit:m 3!; a1 fetch 0 3; pause; a2' commit:m 3",

		"skips records":                expired + "a3 fetch 3 6; skipped; " + rejoins + "skipped!; reset; skipped",
		"commits after its removal":    cut + "a2 force:m 3!; a2 join:n; a2 committed -1; a3 fetch 0 3; a2 commit:n 3",
		"skips after a restart":        member + "restart; reset; a3 fetch 3 6; a2 commit:m 6; a2 join:m; a2 commit:m 6; skipped!",
		"continues after the fixtures": cut + "pause; pause; fixtures; reset; a3 fetch 3 6; " + rejoins + "skipped",
		"commits without its id":       cut + "a2 heartbeat:m; a3 set 3; a2 set 3!; reset; a4 commit:m 3; a4 set 3!",
		"skips without its id":         expired + "a3 fetch 3 6; a2 commit:m 6; a2 set 6; skipped!; b1 set 6; skipped",
		"reads the skipped records":    expired + "a3 fetch 3 6; " + rejoins + "a3 fetch 0 6; skipped",
		"returns to the latest":        expired + "a3 latest 3; a3 fetch 3 6; " + rejoins + "skipped",
		"returns to a set offset":      expired + "a2 committed 3; a3 fetch 3 6; " + rejoins + "skipped",
		"seeks after its rebalance":    expired + rejoins + "a3 fetch 3 6; skipped",
		"seeks in the new log":         expired + "a3 fetch 0 1; a3 fetch 3 6; " + rejoins + "skipped",
		"new consumer seeks":           expired + "a3 fetch 3 6; a2 join:n; a2 commit:n 6; skipped",

		"busy consumer":                      "a1 fetch 0 3; reset; a1 fetch 3!; a1 fetch 3!; a1 fetch 0 5; a1 fetch 3",
		"paused for two resets":              "a1 fetch 0 3; reset; reset; a1 fetch 2!",
		"seek":                               "a1 fetch 0 3; a1 fetch 3; reset; a1 fetch 2",
		"seek to the end":                    "a1 fetch 0 3; reset; a1 latest 3; a1 fetch 3",
		"lag is measured":                    "a1 fetch 0 3; reset; a1 latest 5; a2 latest 3; a1 fetch 3!",
		"latest is backdated once":           member + "reset; a1 fetch 3!; b1 latest 5; a0 latest 5!; a0 latest 5",
		"reconnect":                          "a1 fetch 0 3; reset; a1 close; b1 fetch 3; a2 fetch 3!",
		"reconnects after a move":            member + "a2' fetch 3 5; a2' fetch 5; a2' close; reset; a3' fetch 5!",
		"evicted member's missing partition": cut + "a2 missing:m 0!; a2 join:n; a2 missing:n 0",
		"member reconnects":                  member + "a1 close; reset; a2 fetch 3!",
		"next test's consumer":               "a1 fetch 0 3; a1 close; reset; a2 fetch 3",
		"successor at a commit":              "a1 fetch 0 3; reset; a1 close; a2 committed 3; a3 fetch 3",
		"first reset":                        "reset; untracked fetch 3!; untracked fetch 0",

		"restart":                          member + "a0 close; a1 close; reset; reset; a2 commit:m 3!; a3 fetch 3!",
		"ended namesake of a member":       member + "a1 fetch 3; a2 fetch 1 3; a2 close; reset; a3 fetch 1",
		"member of another topic":          "a0 join:m; a1 fetch 1 3; a1 close; reset; a2 fetch 1",
		"leader moves":                     "a1 fetch 0 3; reset; a2' fetch 3!",
		"leader moves back":                "a1 fetch 0 3; a2' fetch 3; reset; a2' fetch 0 3; a1 fetch 3",
		"returns to a former leader":       "a1 fetch 0 3; a2' fetch 3 5; reset; a1 fetch 5!; a1 fetch 0",
		"broker has stopped":               "a1 fetch 0 3; a1 stop; reset; pause; reset; a2 fetch 3!",
		"ended after its broker's restart": "a1 fetch 0 3; a1 stop; a2 fetch 3; a2 close; reset; a3 fetch 3",
		"never returns to its broker":      "a1 fetch 0 3; a1 stop; reset; pause; pause; pause; pause; pause; reset; a2 fetch 3",
		"committed offset is not fetched":  member + "a1 fetch 3; a0 committed 1; reset; a1 fetch 1!; a1 fetch 1!; a1 fetch 0",
		"new committed offset is the same": member + "a1 fetch 3; a0 committed 1; reset; a0 committed 1; a1 fetch 1",
		"goes back in time":                "a1 fetch 0 3; reset; a2 time 2; a1 fetch 3!; b1 time 2; a2 latest 5!; a2 time 2!; a1 fetch 0; a2 time 2",
		"reconnect in the new log":         "a1 fetch 0 3; reset; a1 close; a2 fetch 0 5; a2 close; a3 fetch 2",
		"namesake has read the new log":    "a1 fetch 0 3; reset; a2 fetch 0 3; a2 close; a1 fetch 3!",
		"old epoch":                        "reset; a1 fenced 3 0; a1 fetch 3!",
		"metadata is behind":               "reset; a1 fetch 0 3; a1 fenced 3 0; a1 fetch 3; a1 close; a2 fenced 3 0; a2 fetch 3",
		"first lookup of a connection":     member + "reset; a1 fetch 3!; a2 latest 5!",
		"namesake asks for the end":        "a1 latest 0; a2 latest 0; a1 fetch 0 3; reset; a1 fetch 3!; a2 latest 5; a1 latest 5!",

		"administrator beside a member":     member + "a2 commit 2; reset; a2 commit 2; a3 commit 2",
		"administrator after a consumer":    "a1 fetch 0 3; a1 fetch 3; a2 commit 2; reset; a1 close; a2 commit 2",
		"manual assignment beside a member": member + "a3 committed:other 0; a2 fetch 0 3; reset; a3 commit 3!",
		"partition was reassigned": member + "a0 commit:m 3; a2 join:n; a2 committed 3; a3 fetch 3; " +
			"reset; a3 fetch 0 1; a2 commit:n 1; reset; a3 fetch 0 2; a2 commit:n 2",

		"deleted topic":                 "a1 fetch 0 3; delete; reset; a1 fetch 3!; a1 fetch 0",
		"commit for a deleted topic":    member + "delete; reset; a0 commit:m 3!",
		"administrator before a reader": "a2 commit 4; a1 fetch 0 9; reset; a2 commit 4; a1 fetch 0 9; reset; a2 commit 5",
		"administrator after a reader":  "a1 fetch 0 9; a2 commit 4; reset; a2 commit 4; a1 fetch 0 9; a2 commit 8; reset; a2 commit 4",
		"new administrator":             "a1 fetch 0 9; a2 commit 4; a2 close; reset; a3 commit 5",
		"administrator lists offsets":   "a1 fetch 0 9; a2 committed:other -1; a1 fetch 9; reset; a2 commit 4",
		"reader of another group":       "a2 committed:other 0; a3 committed:g 0; a1 fetch 0 9; a2 commit 4; reset; a2 commit 5",
		"reader after a consumer":       manual + "a1 close; a3 latest 3; a3 fetch 3 5; reset; a2 commit 4",
		"first use of a group":          "a1 fetch 0 3; reset; a2 commit 3",
		"consumer that seeks":           "a1 fetch 0 9; a1 fetch 9; a2 commit 4; reset; a2 commit 5!; a1 fetch 0 2; a2 commit 6!; a2 commit 2",
		"manual consumer reconnects":    manual + "a1 close; a3 fetch 3; reset; a2 commit 3!",
		"manual consumer sleeps":        manual + "reset; reset; a2 commit 2!",
		"old epoch of any client":       "reset; reset; b1 commit 3 1!; b1 commit 3 0; b1 commit 3 2",
		"epoch 0 at a position":         "a1 fetch 0 3; a2 latest 3; reset; a2 commit 3 0",
		"new epoch":                     member + "reset; a0 commit:m 3 1",
		"removed partition":             member + "a0 missing:m 0; reset; a0 missing:m 0!; a2 missing 0; a0 commit:m 0 1; a0 missing:m 0",
		"retry after a deletion":        member + "a0 missing:m 3; a0 missing:m 3; reset; a1 fetch 0 3; a0 commit:m 3!; a0 commit:m 3",
		"next test after a retry": member + "a0 missing:m 3; a0 missing:m 3; reset; a0 commit:m 3!; a0 committed -1; a1 fetch 0 2; a0 commit:m 2; " +
			"reset; a1 fetch 0 2; a0 commit:m 2",
		"one failed commit":                   member + "a0 missing:m 3; reset; a1 fetch 0 3; a0 commit:m 3",
		"retries have ended":                  member + "a0 missing:m 3; a0 missing:m 3; pause; reset; a1 fetch 0 3; a0 commit:m 3",
		"removed partition is assigned again": member + "reset; a0 committed -1; a0 missing:m 0!",
		"position at a former leader":         member + "a0 commit:m 3; a0 commit:m 3; a2' fetch 3; reset; a2' fetch 0 3; a0 commit:m 3",
		"member gets the partition again":     member + "a3 fetch 0 3; reset; a0 committed -1; a3 fetch 0 3; a0 commit:m 3",
		"rejoin after a deletion":             member + "a0 missing:m 3; a0 missing:m 3; a0 committed -1; reset; a1 fetch 0 3; a0 commit:m 3",
		"rebalance without an offset":         member + "reset; a1 fetch 0; a0 join:m; a0 committed -1; a1 latest 5!; a1 latest 5",
		"rebalance with an offset":            member + "reset; a1 fetch 0; a0 join:m; a0 committed 2; a1 latest 5",
		"new member at the end":               member + "reset; a2 join:n; a2 committed -1; a3 latest 5",
		"member measures its lag":             member + "pause; pause; pause; pause; pause; reset; a0 committed -1; a1 latest 5",
		"coordinator is the former leader":    "a1 join:m; a1 fetch 0 3; reset; a2' fetch 0 3; a1 commit:m 3",
		"cut by a fault":                      "a1 fetch 0 3; a1 fault; a1 close; reset; a2 fetch 3!",
		"member has rejoined":                 member + "reset; a0 join:n; a0 commit:n 3!",

		"late commit":         member + "reset; a0 commit:m 3!; a2 commit:m 3!; a1 fetch 0 2; a0 commit:m 3!; a0 commit:m 2",
		"transaction":         member + "reset; b1 fetch 0 5; p1 commit:m 3!; a1 fetch 0 5; p1 commit:m 3",
		"prefetch with epoch": "reset; " + member + "reset; a1 fetch 0 5; a0 commit:m 3 1!; a0 commit:m 3 2",
		"manual assignment":   manual + "reset; a2 commit 3!; a1 fetch 0 3; a2 commit 3",
		"administrator":       member + "reset; b1 commit 3 0; a2 commit 7",
		"new member":          member + "reset; a2 join:n; a2 commit:n 3",
		"shared client id":    member + "a2 join:n; a3 fetch 0 3; a2 commit:n 3; reset; a3 fetch 0 3; a0 commit:m 3!; a2 commit:n 3",
		"idle namesake": member + "a3 fetch 0 3; a0 commit:m 3; a0 commit:m 3; reset; a1 fetch 0 3; " +
			"a0 commit:m 3!; a0 commit:m 3!; a0 commit:m 3",
	} {
		t.Run(name, func(t *testing.T) { play(t, story) })
	}
}

// sarama repeats the epoch of the offset that it has started at, which in a branch is the source's.
func TestCommitWithTheSourcesEpoch(t *testing.T) {
	var tracker Tracker
	c, id := &Conn{}, Partition{"t", 0}
	tracker.Begin()
	tracker.End(&Reset{Logs: map[Partition]Log{id: {Unchanged: 5, OldEnd: 9, OldEpoch: 3}}, Members: []Member{{"g", "m"}}, NewFloor: 4})
	tracker.Deliver(c, id, 7, tracker.Generation())
	for epoch := range int32(5) {
		if got := tracker.Commit(c, Commit{Group: "g", Member: "m", Partition: id, Offset: 7, Epoch: epoch}) != None; got != (epoch == 3) {
			t.Errorf("epoch %d: stale is %t", epoch, got)
		}
	}
}

// A consumer can sleep through several resets, so its offset may belong to any of the earlier logs.
func TestOffsetOfTheLongestOldLog(t *testing.T) {
	for _, ends := range [][]int64{{9, 2}, {2, 9}} {
		var tracker Tracker
		c, id := &Conn{IsUntracked: true}, Partition{"t", 0}
		for _, end := range ends {
			tracker.Begin()
			tracker.End(&Reset{Logs: map[Partition]Log{id: {OldEnd: end}}})
		}
		if !tracker.Fetch(c, id, 7, time.Unix(1e9, 0)) {
			t.Errorf("offset 7 is not stale after logs that ended at %v", ends)
		}
	}
}

func TestEndedClientsAreForgotten(t *testing.T) {
	var tracker Tracker
	tracker.LimitMemory(1 << 20)
	id, now := Partition{"t", 0}, time.Unix(1e9, 0)
	var last *Conn
	for i := range 3 * tracker.limit() {
		name := strconv.Itoa(i)
		last = &Conn{}
		tracker.Identify(last, []byte(name), 1, nil)
		tracker.Member(last, name, "m", true, now)
		tracker.Committed(last, name, id, -1, tracker.Generation(), now)
		tracker.Fetch(last, id, 3, now)
		tracker.Commit(last, Commit{Group: name, Partition: id, Offset: 3})
		tracker.Left(name, "m")
		tracker.Closed(last)
	}
	sizes := func() []int {
		return []int{len(tracker.conns), len(tracker.closed), len(tracker.sessions), len(tracker.memberships), len(tracker.commits), len(tracker.recent)}
	}
	if slices.Max(sizes()) > 4096 || !tracker.conns[last] {
		t.Errorf("the tables have %v entries; the newest position is kept: %t", sizes(), tracker.conns[last])
	}
	tracker.Begin()
	tracker.End(&Reset{At: now})
	if slices.Max(sizes()) > 0 {
		t.Errorf("after a reset, the tables have %v entries", sizes())
	}
}

func TestResetInterruptsRequests(t *testing.T) {
	var tracker Tracker
	before := tracker.Generation()
	tracker.Begin()
	during := tracker.Generation()
	if tracker.Deliver(&Conn{}, Partition{}, 1, during) {
		t.Error("records are delivered during a reset")
	}
	tracker.End(nil)
	if !tracker.Interrupts(before) || !tracker.Interrupts(during) || tracker.Interrupts(tracker.Generation()) {
		t.Error("exactly the requests that overlap the reset must be interrupted")
	}
}

func TestWhoReconnectsAfterAFault(t *testing.T) {
	var tracker Tracker
	now, member, other := time.Unix(1e9, 0), &Conn{}, &Conn{}
	check := func(step string, since time.Time, want bool) {
		t.Helper()
		if got := tracker.IsReconnecting("g", "m", since); got != want {
			t.Errorf("%s: got %t", step, got)
		}
	}
	tracker.Identify(member, []byte("a"), 1, nil)
	tracker.Member(member, "g", "m", true, now)
	tracker.Closed(member)
	tracker.Faulted("b", false, now)
	check("another client's fault", now, false)
	tracker.Faulted("a", false, now)
	check("a single fault", now, true)
	check("an earlier fault", now.Add(time.Second), false)
	tracker.Faulted("a", true, now)
	check("a lasting fault of a closed client", now, false)
	tracker.Identify(other, []byte("a"), 1, nil)
	check("a lasting fault of a running client", now, true)
}

// With members=all and a restart, nothing but the client id is left of a consumer.
func TestLeaderWithANewIDMustRejoin(t *testing.T) {
	var tracker Tracker
	lead := func(client, id string) bool {
		c := &Conn{}
		tracker.Identify(c, []byte(client), 1, nil)
		defer tracker.Closed(c)
		tracker.Member(c, client, id, true, time.Time{})
		tracker.Leads(c, client, id, []string{"t"})
		tracker.Assigned(c, client, id, map[string]int32{"t": 1})
		return tracker.MustRejoin(client, id, func(string) int32 { return 2 })
	}
	before := lead("old", "m")
	tracker.Begin()
	tracker.End(&Reset{})
	if old, fresh := lead("old", "n"), lead("new", "m"); before || !old || fresh {
		t.Errorf("must rejoin: before the reset %t, an old client %t, a new one %t", before, old, fresh)
	}
}
