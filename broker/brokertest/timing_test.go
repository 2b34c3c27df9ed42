package brokertest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

const quickInterval = 50 * time.Millisecond

var quickTiming = Set("test.timing", "quick")

// timed is a connection to a broker with the topic "a", in virtual time, where durations are exact.
type timed struct {
	plainConn
	kafka *Controller
	dial  func(software string) plainConn // "" for a client that does not name itself
	sleep func(time.Duration)
}

func runTimed(t *testing.T, name string, opts []Option, test func(*testing.T, timed)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			network := NewNetwork(t)
			b := Start(t, append([]Option{WithNetwork(network), Set("offsets.topic.num.partitions", "1"),
				Set("share.coordinator.state.topic.num.partitions", "1")}, opts...)...)
			dial := func(software string) plainConn {
				conn, err := network.Dial(t.Context(), "tcp", b.Addr())
				if err != nil {
					t.Fatal(err)
				}
				c := plainConn{t, conn}
				if software != "" {
					c.call(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software, ClientSoftwareVersion: "1"})
				}
				return c
			}
			c := timed{dial("kgo"), Control(t, b), dial, func(d time.Duration) { time.Sleep(d) }} // virtual
			c.kafka.CreateTopic(Topic{Name: "a", Partitions: 2})
			test(t, c)
		})
	})
}

// wantWait sends a request, calls meanwhile unless it is nil, and checks when the response arrives.
func (c timed) wantWait(what string, q kmsg.Request, meanwhile func(), want time.Duration) {
	c.t.Helper()
	began := time.Now()
	c.send(q)
	if synctest.Wait(); meanwhile != nil {
		meanwhile()
	}
	if c.receive(q); time.Since(began).Truncate(time.Millisecond) != want {
		c.t.Errorf("%s: the response took %v, want %v", what, time.Since(began), want)
	}
}

func idleFetch(wait time.Duration, minBytes int32) *kmsg.FetchRequest {
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.ReplicaID, q.MinBytes, q.MaxWaitMillis = 12, -1, minBytes, int32(wait.Milliseconds())
	q.Topics = []kmsg.FetchRequestTopic{{Topic: "a", Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
	return q
}

func TestTimingOfFetch(t *testing.T) {
	const wait = 5 * time.Second
	for name, opts := range map[string][]Option{"virtual time": nil, "kafka": {quickTiming, Set("test.timing", "kafka")}} {
		runTimed(t, name, opts, func(_ *testing.T, c timed) {
			c.wantWait("idle", idleFetch(wait, 1), func() { c.send(&kmsg.MetadataRequest{}) }, wait)
		})
	}
	runTimed(t, "quick", []Option{quickTiming}, func(_ *testing.T, c timed) {
		c.wantWait("idle", idleFetch(wait, 1), nil, quickInterval)
		c.wantWait("a short wait", idleFetch(time.Millisecond, 1), nil, time.Millisecond)
		c.wantWait("kafka-go's wait", idleFetch(10*time.Second, 1), nil, quickInterval)
		c.wantWait("above all defaults", idleFetch(11*time.Second, 1), nil, 11*time.Second)
		for _, next := range []kmsg.Request{&kmsg.MetadataRequest{}, &kmsg.ProduceRequest{Version: 7, Acks: 1}} {
			c.wantWait("before another request", idleFetch(wait, 1), func() { c.send(next) }, 0)
			c.receive(next)
			c.wantWait("with min.bytes", idleFetch(wait, 2), func() { c.send(next) }, wait)
			c.receive(next)
		}
		second := idleFetch(wait, 1)
		c.wantWait("before another Fetch", idleFetch(wait, 1), func() { c.send(second) }, quickInterval)
	})
}

func TestManyIdleConsumersPollLessOften(t *testing.T) {
	runTimed(t, "quick", []Option{quickTiming}, func(_ *testing.T, c timed) {
		for range 100 {
			c.dial("kgo").send(idleFetch(time.Second, 1))
		}
		synctest.Wait()
		c.wantWait("beside 100 others", idleFetch(time.Second, 1), nil, 240*time.Millisecond)
		synctest.Wait()
		c.wantWait("after the others", idleFetch(time.Second, 1), nil, quickInterval)
	})
}

// Java's client logs each change of the interval.
func TestHeartbeatIntervalIgnoresLoad(t *testing.T) {
	runTimed(t, "quick", []Option{quickTiming}, func(t *testing.T, c timed) {
		before, _ := c.join("consumer", "first")
		for range 30 {
			c.dial("kgo").send(idleFetch(time.Second, 1))
		}
		synctest.Wait()
		if during, _ := c.join("consumer", "second"); during != before {
			t.Errorf("the interval has changed from %d to %d", before, during)
		}
	})
}

func TestOnlyClientsThatPollGetQuickFetches(t *testing.T) {
	const wait = 5 * time.Second
	runTimed(t, "quick", []Option{quickTiming}, func(_ *testing.T, c timed) {
		reader := func(software string) timed { return timed{plainConn: c.dial(software), sleep: c.sleep} }
		for software, want := range map[string]time.Duration{
			"apache-kafka-java": quickInterval, "confluent-kafka-python": quickInterval, "sarama": quickInterval, "shop": wait, "": wait,
		} {
			r := reader(software)
			r.wantWait("outside a group, as "+software, idleFetch(wait, 1), nil, want)
			_ = r.Close() // closing a pipe cannot fail
		}
		c.kafka.CreateTopic(Topic{Name: "b"})
		ofTopicB := idleFetch(wait, 1)
		ofTopicB.Topics[0].Topic = "b"
		member, other := reader(""), reader("")
		c.join("consumer", "named")
		other.wantWait("the client id of a member with another library", idleFetch(wait, 1), nil, wait)
		other.wantWait("another topic", ofTopicB, nil, wait)
		reader("").join("consumer", "unnamed")
		member.wantWait("a member", idleFetch(wait, 1), nil, quickInterval)
		other.wantWait("the member's client id, in another topic", ofTopicB, nil, wait)
		other.wantWait("the member's client id, in its partition", idleFetch(wait, 1), nil, wait)
		member.wantWait("a member, until the other reader is gone", idleFetch(wait, 1), func() { _ = other.Close() }, quickInterval)
	})
}

func TestOnlyAssignedPartitionsGetQuickFetches(t *testing.T) {
	const wait = 5 * time.Second
	runTimed(t, "quick", []Option{quickTiming}, func(_ *testing.T, c timed) {
		c.join("consumer", "loads-the-coordinator")
		member, reader := c.dial(""), timed{plainConn: c.dial("")}
		join := classicJoin("classic", "m")
		join.ProtocolType, join.Protocols[0].Metadata = "consumer", (&kmsg.ConsumerMemberMetadata{Topics: []string{"a"}}).AppendTo(nil)
		joined := member.call(join).(*kmsg.JoinGroupResponse)
		reader.wantWait("during the join", idleFetch(wait, 1), nil, wait)
		assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "a", Partitions: []int32{0}}}}
		member.call(&kmsg.SyncGroupRequest{
			Group: "classic", Generation: joined.Generation, MemberID: joined.MemberID,
			GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: assignment.AppendTo(nil)}},
		})
		other := idleFetch(wait, 1)
		other.Topics[0].Partitions[0].Partition = 1
		reader.wantWait("another partition", other, nil, wait)
		reader.wantWait("its partition", idleFetch(wait, 1), func() { _ = member.Close() }, quickInterval) // a pipe cannot fail
		reader.wantWait("before the member has reconnected", idleFetch(wait, 1), nil, quickInterval)
	})
}

func TestKafkasTimingRemovesConveniences(t *testing.T) {
	kafkaTiming := Set("test.timing", "kafka")
	for name, tc := range map[string]struct {
		opts    []Option
		retries bool
		delay   time.Duration
	}{
		"not set":        {nil, false, time.Millisecond},
		"quick":          {[]Option{kafkaTiming, quickTiming}, false, time.Millisecond},
		"kafka":          {[]Option{kafkaTiming}, true, 3 * time.Second},
		"explicit delay": {[]Option{Set("group.initial.rebalance.delay.ms", "1000"), kafkaTiming}, true, time.Second},
	} {
		runTimed(t, name, tc.opts, func(t *testing.T, c timed) {
			for kafkasError, ask := range map[protocol.Code]func() int16{
				protocol.UnknownTopicOrPartition: func() int16 {
					q := &kmsg.MetadataRequest{Version: 1, Topics: []kmsg.MetadataRequestTopic{{Topic: new("new")}}}
					return c.call(q).(*kmsg.MetadataResponse).Topics[0].ErrorCode
				},
				protocol.CoordinatorNotAvailable: func() int16 {
					q := &kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: "t", CoordinatorType: 1}
					return c.call(q).(*kmsg.FindCoordinatorResponse).ErrorCode
				},
			} {
				for i, fails := range []bool{tc.retries, tc.retries, false} {
					if got := protocol.Code(ask()); fails && got != kafkasError || !fails && got != protocol.None {
						t.Errorf("request %d got %v; want %v: %v", i+1, got, kafkasError, fails)
					}
					c.sleep(time.Duration(i)*time.Second + time.Millisecond)
				}
			}
			first := c.call(kmsg.NewPtrInitProducerIDRequest()).(*kmsg.InitProducerIDResponse).ErrorCode
			if (protocol.Code(first) == protocol.CoordinatorLoadInProgress) != tc.retries {
				t.Errorf("the first InitProducerId got %v", protocol.Code(first))
			}
			c.join("consumer", "loads-the-coordinator")
			c.wantWait("the first join", classicJoin("classic", "m"), nil, tc.delay)
			election := classicJoin("registries", "m")
			election.ProtocolType = "sr"
			c.wantWait("a schema registry's join", election, nil, time.Millisecond)
		})
	}
}

func TestVariableSelectsTiming(t *testing.T) {
	t.Setenv("WEIR_TEST_TIMING", "kafka")
	for want, opts := range map[int32][]Option{5000: nil, 100: {quickTiming}} {
		conn := dialPlain(t, Start(t, opts...))
		joinAs(conn, "consumer", "g", "first")
		if _, _, got := conn.sendHeartbeat(heartbeatOf("consumer", "g", "second", 0)); got != want {
			t.Errorf("the heartbeat interval is %d, want %d", got, want)
		}
	}
}

func TestFaultsRestoreKafkasWait(t *testing.T) {
	const wait = 5 * time.Second
	check := func(c timed, key string, request func() kmsg.Request) {
		var f *Injected
		inject := func(keys ...string) func() {
			return func() {
				f = c.kafka.Inject(Fault{Keys: keys, Count: true})
				f.Optional = true
			}
		}
		c.wantWait("a fault on another type", request(), inject("Produce"), quickInterval)
		c.wantWait("a fault during the wait", request(), inject(key), wait)
		c.wantWait("a fault before the wait", request(), nil, wait)
		c.wantWait("a removed fault", request(), func() { f.Remove() }, quickInterval)
		c.kafka.Inject(Fault{Keys: []string{key}, Delay: time.Second})
		c.wantWait("a fault's last hit", request(), nil, time.Second+quickInterval)
		c.kafka.Inject(Fault{Keys: []string{key}, Delay: time.Second, After: true})
		c.wantWait("a last hit after the wait", request(), nil, wait+time.Second)
		c.wantWait("a fault on all types", request(), inject(), wait)
	}
	runTimed(t, "Fetch", []Option{quickTiming}, func(_ *testing.T, c timed) {
		check(c, "Fetch", func() kmsg.Request { return idleFetch(wait, 1) })
		c.wantWait("before another request", idleFetch(wait, 1), func() { c.send(&kmsg.MetadataRequest{}) }, wait)
	})
	runTimed(t, "ShareFetch", append(longSessions, quickTiming), func(t *testing.T, c timed) {
		s := &shareSession{plainConn: c.plainConn}
		s.topic = c.call(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse).Topics[0].TopicID
		heartbeat := joinAs(c.plainConn, "share", "s", "m")
		for range 3 {
			c.sleep(time.Second) // the group initializes its partitions
			if code := heartbeat(c.plainConn); code != protocol.None {
				t.Fatalf("heartbeat: %v", code)
			}
			c.call(s.request(0))
		}
		q := s.request(wait)
		q.MinBytes = 2
		c.wantWait("with min.bytes", q, nil, wait)
		check(c, "ShareFetch", func() kmsg.Request { return s.request(wait) })
	})
}

// join adds a member to the group g of a kind. It returns the heartbeat interval in milliseconds, and the
// member's epoch, which is the epoch of the latest assignment.
func (c timed) join(kind, member string) (interval, epoch int32) {
	c.t.Helper()
	for range 100 {
		c.call(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		if code, epoch, interval := c.sendHeartbeat(heartbeatOf(kind, "g", member, 0)); code == 0 {
			return interval, epoch
		}
		c.sleep(time.Second) // the coordinator loads
	}
	c.t.Fatalf("%s cannot join the %s group", member, kind)
	return 0, 0
}

func (c timed) setGroupConfig(name, value string) protocol.Code {
	q := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}
	defer synctest.Wait()
	return protocol.Code(c.call(q).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
}

func TestTimingOfGroups(t *testing.T) {
	for kind, key := range map[string]string{
		"consumer": "ConsumerGroupHeartbeat", "share": "ShareGroupHeartbeat", "streams": "StreamsGroupHeartbeat",
	} {
		set := func(name, value string) Option { return Set("group."+kind+"."+name, value) }
		for name, tc := range map[string]struct {
			opts        []Option
			groupConfig [2]string
			interval    int32
			isDelayed   bool // the second member's assignment
		}{
			"kafka":            {nil, [2]string{}, 5000, true},
			"quick":            {[]Option{quickTiming}, [2]string{}, 100, false},
			"broker's configs": {[]Option{quickTiming, set("heartbeat.interval.ms", "5000"), set("assignment.interval.ms", "1000")}, [2]string{}, 5000, true},
			"lower bounds":     {[]Option{quickTiming, set("min.heartbeat.interval.ms", "700"), set("min.assignment.interval.ms", "500")}, [2]string{}, 700, true},
			"group heartbeat":  {[]Option{quickTiming}, [2]string{"heartbeat.interval.ms", "6000"}, 6000, false},
			"group assignment": {[]Option{quickTiming}, [2]string{"assignment.interval.ms", "1000"}, 100, true},
		} {
			runTimed(t, kind+"/"+name, tc.opts, func(t *testing.T, c timed) {
				if own := tc.groupConfig; own[0] != "" {
					if code := c.setGroupConfig(kind+"."+own[0], own[1]); code != protocol.None {
						t.Fatal(code)
					}
				}
				interval, first := c.join(kind, "first")
				_, second := c.join(kind, "second")
				if interval != tc.interval || (second == first) != tc.isDelayed {
					t.Errorf("got the interval %d and the epochs %d and %d; want %d, and a delay: %v",
						interval, first, second, tc.interval, tc.isDelayed)
				}
				if code := c.setGroupConfig(kind+".heartbeat.interval.ms", "200"); code != protocol.InvalidConfig {
					t.Errorf("an interval that Kafka rejects got %v", code)
				}
			})
		}
		runTimed(t, kind+"/fault", []Option{quickTiming}, func(t *testing.T, c timed) {
			f := c.kafka.Inject(Fault{Keys: []string{key}, Count: true})
			during, _ := c.join(kind, "first")
			f.Remove()
			if after, _ := c.join(kind, "second"); during != 5000 || after != 100 {
				t.Errorf("the interval is %d with the fault and %d after it, want 5000 and 100", during, after)
			}
		})
	}
}

func TestStreamsWaitForSourceTopics(t *testing.T) {
	runTimed(t, "quick", []Option{quickTiming}, func(t *testing.T, c timed) {
		c.join("consumer", "loads-the-coordinator")
		q := heartbeatOf("streams", "streams", "m", 0).(*kmsg.StreamsGroupHeartbeatRequest)
		q.Topology.Subtopologies[0].SourceTopics = []string{"missing"}
		if r := c.call(q).(*kmsg.StreamsGroupHeartbeatResponse); r.HeartbeatIntervalMillis != 5000 {
			t.Errorf("got %+v, want Kafka's heartbeat interval", r)
		}
	})
}

func TestTimingOfPatterns(t *testing.T) {
	for name, wantsTopic := range map[string]bool{"kafka": false, "quick": true} {
		runTimed(t, name, []Option{Set("test.timing", name)}, func(t *testing.T, c timed) {
			c.join("consumer", "loads-the-coordinator")
			q := heartbeatOf("consumer", "patterns", "m", 0).(*kmsg.ConsumerGroupHeartbeatRequest)
			q.SubscribedTopicNames, q.SubscribedTopicRegex = nil, new("new-.*")
			hasTopic := false
			for i := range 20 {
				r := c.call(q).(*kmsg.ConsumerGroupHeartbeatResponse)
				q.MemberEpoch, hasTopic = r.MemberEpoch, hasTopic || r.Assignment != nil && len(r.Assignment.Topics) > 0
				if c.sleep(100 * time.Millisecond); i == 10 { // the member's heartbeat interval
					c.kafka.CreateTopic(Topic{Name: "new-1"})
				}
			}
			if hasTopic != wantsTopic {
				t.Errorf("the new topic is assigned within a second: %v, want %v", hasTopic, wantsTopic)
			}
		})
	}
}

func TestRealTimeIsQuick(t *testing.T) {
	t.Parallel()
	conn := dialPlain(t, Start(t))
	joinAs(conn, "consumer", "g", "first")
	r := conn.call(heartbeatOf("consumer", "g", "second", 0)).(*kmsg.ConsumerGroupHeartbeatResponse)
	if r.HeartbeatIntervalMillis != 100 {
		t.Errorf("the heartbeat interval is %d, want 100", r.HeartbeatIntervalMillis)
	}
}
