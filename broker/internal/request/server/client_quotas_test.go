package server

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
	"weir/controller"
)

// limited makes an image with a quota for each entity: "alice" is a user, "alice/c" her client,
// "/c" a client, "@::1" an address and "*" the default.
func limited(t *testing.T, key string, quotas map[string]float64) *controller.Image {
	t.Helper()
	var records []controller.Record
	for who, v := range quotas {
		r := &controller.ClientQuotaRecord{Key: key, Value: v}
		add := func(kind, name string) {
			switch name {
			case "":
			case "*":
				r.Entity = append(r.Entity, controller.QuotaPart{Type: kind})
			default:
				r.Entity = append(r.Entity, controller.QuotaPart{Type: kind, Name: &name})
			}
		}
		if ip, ok := strings.CutPrefix(who, "@"); ok {
			add("ip", ip)
		} else {
			user, client, _ := strings.Cut(who, "/")
			add("user", user)
			add("client-id", client)
		}
		records = append(records, r)
	}
	img, _, err := controller.Merge(controller.NewImage(), records, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	return img
}

// The most specific quota applies, and all clients that it applies to share it.
func TestClientQuotaPrecedence(t *testing.T) {
	all := map[string]float64{"alice/c": 1, "alice/*": 2, "alice": 3, "*/c": 4, "*/*": 5, "*": 6, "/c": 7, "/*": 8}
	user, client := controller.QuotaFor("alice"), controller.QuotaFor("c")
	both := controller.QuotaEntity{User: user, ClientID: client}
	shared := []controller.QuotaEntity{both, both, {User: user}, both, both, {User: user}, {ClientID: client}, {ClientID: client}}
	for i, who := range []string{"alice/c", "alice/*", "alice", "*/c", "*/*", "*", "/c", "/*"} {
		q := newClientQuotas(nil)
		q.setLimits(limited(t, controller.ConsumerByteRate, all))
		l := q.limits.Load()
		if got, limit, ok := l.find(fetching, "alice", "c"); !ok || limit != float64(i+1) || got != shared[i] {
			t.Errorf("%s: %v, %v, shared by %+v", who, ok, limit, got)
		}
		if _, _, ok := l.find(producing, "alice", "c"); ok {
			t.Error("a quota for another key counts")
		}
		if i > 2 {
			if _, limit, ok := l.find(fetching, "alice", ""); ok && limit != 6 {
				t.Errorf("without a client id: %v", limit)
			}
		}
		delete(all, who)
	}
	q := newClientQuotas(nil)
	if q.setLimits(limited(t, controller.ControllerMutationRate, map[string]float64{"*": 1})); q.limits.Load() != nil {
		t.Error("a quota that no broker acts on is looked at")
	}
}

// The amount within ten windows counts. The wait brings the average down to the limit.
func TestClientQuotaMeasure(t *testing.T) {
	q := newClientQuotas(nil)
	at := time.Unix(1e9, 0)
	who := controller.QuotaEntity{User: controller.QuotaFor("alice")}
	for i, c := range []struct {
		after  time.Duration
		n      float64
		refuse bool
		wait   int64
	}{
		{0, 1000, false, 0},                       // 100 a second over 10 s
		{100 * time.Millisecond, 500, true, 4900}, // 150 or so, refused
		{0, 0, false, 0},                          // so it does not count
		{0, 500, false, 4900},
		{5 * time.Second, 0, false, 4900}, // all of it is still within the windows
		{6 * time.Second, 100, false, 0},
	} {
		at = at.Add(c.after)
		if wait := q.countUnits(producing, who, 100, c.n, c.refuse, at); wait/100 != c.wait/100 {
			t.Errorf("step %d: %d ms, want %d", i, wait, c.wait)
		}
	}
	if wait := q.countUnits(fetching, who, 100, 1000, false, at); wait != 0 {
		t.Error("what is produced counts for what is fetched")
	}
}

// A client that exceeds its quota by less than a millisecond gets what it asked for, and that
// counts. A client that returns after its wait is at that limit each time.
func TestClientQuotaAtTheLimit(t *testing.T) {
	q := newClientQuotas(nil)
	at := time.Unix(1e9, 0)
	who := controller.QuotaEntity{User: controller.QuotaFor("alice")}
	if wait := q.countUnits(fetching, who, 100_000, 1_000_010, true, at); wait != 0 {
		t.Fatalf("%d ms for ten bytes too many", wait)
	}
	if wait := q.countUnits(fetching, who, 100_000, 1_000_010, true, at); wait != 10_000 {
		t.Errorf("as much again: %d ms", wait)
	}
}

// The number of measured client ids is bounded, and old ones are forgotten.
func TestClientQuotasForget(t *testing.T) {
	q := newClientQuotas(nil)
	at := time.Unix(1e9, 0)
	for i := range 3 * mostUsages {
		q.countUnits(producing, controller.QuotaEntity{ClientID: controller.QuotaFor(time.Duration(i).String())}, 1, 1, false, at)
	}
	if n := len(q.usages); n > mostUsages+int(quotaKinds) {
		t.Errorf("%d clients are measured", n)
	}
	q.countUnits(producing, controller.QuotaEntity{ClientID: controller.QuotaFor("late")}, 1, 1, false, at.Add(time.Minute))
	if n := len(q.usages); n != 1 {
		t.Errorf("%d clients are measured after a minute", n)
	}
}

// ackProduce answers a Produce.
func ackProduce(_ *api.Server, c *api.Call) (api.Response, error) {
	r := kmsg.NewPtrProduceResponse()
	r.Version = c.Header.Version
	return r, nil
}

// A client that exceeds its quota gets a response at once that tells the throttle time, and its
// next request waits that long.
func TestThrottledConnection(t *testing.T) {
	for _, quota := range []string{"*", "/*", "ANONYMOUS", "somebody"} {
		synctest.Test(t, func(t *testing.T) {
			s, nc := servePipe(t, map[int16]api.Handler{0: ackProduce})
			s.clientQuotas.setLimits(limited(t, controller.ProducerByteRate, map[string]float64{quota: 100}))
			b := produce(1976)
			// 100 bytes a second over 10 s are free
			wait := time.Duration(len(b)-4-1000) * 10 * time.Millisecond
			if quota == "somebody" {
				wait = 0
			}
			began := time.Now()
			if told := askProduce(t, nc, b); told != wait || time.Since(began) != 0 {
				t.Errorf("%s: answered after %v, throttled for %v, want %v", quota, time.Since(began), told, wait)
			}
			if askProduce(t, nc, b); time.Since(began) != wait {
				t.Errorf("%s: the next is answered after %v, want %v", quota, time.Since(began), wait)
			}
			if s.clientQuotas.setLimits(controller.NewImage()); s.clientQuotas.limits.Load() != nil {
				t.Error("quotas are left")
			}
		})
	}
}

// produce makes a frame of a Produce request for a topic whose name has n bytes.
func produce(n int) []byte {
	q := kmsg.NewPtrProduceRequest()
	q.Version, q.Acks, q.Topics = 7, 1, []kmsg.ProduceRequestTopic{{Topic: strings.Repeat("t", n)}}
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("c")).AppendRequest(nil, q, 1)
}

func askProduce(t *testing.T, nc net.Conn, request []byte) time.Duration {
	t.Helper()
	if _, err := nc.Write(request); err != nil {
		t.Fatal(err)
	}
	_, b := readFrame(t, nc)
	r := kmsg.NewPtrProduceResponse()
	r.Version = 7
	if err := r.ReadFrom(b); err != nil {
		t.Fatal(err)
	}
	return time.Duration(r.ThrottleMillis) * time.Millisecond
}

// A client whose handlers exceed its request percentage waits for one window at most.
func TestRequestPercentage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, nc := servePipe(t, map[int16]api.Handler{12: func(_ *api.Server, c *api.Call) (api.Response, error) {
			<-time.After(800 * time.Millisecond)
			r := kmsg.NewPtrHeartbeatResponse()
			r.Version = c.Header.Version
			return r, nil
		}})
		s.clientQuotas.setLimits(limited(t, controller.RequestPercentage, map[string]float64{"*": 10}))
		q := kmsg.NewPtrHeartbeatRequest()
		q.Version = 1
		for i, want := range []int32{0, 1000, 1000} { // of 10.8 s 0.8 s, and more
			if _, err := nc.Write(frame(q, 1)); err != nil {
				t.Fatal(err)
			}
			_, b := readFrame(t, nc)
			r := kmsg.NewPtrHeartbeatResponse()
			r.Version = 1
			if err := r.ReadFrom(b); err != nil || r.ThrottleMillis != want {
				t.Errorf("request %d: throttled for %d ms, want %d; %v", i, r.ThrottleMillis, want, err)
			}
		}
	})
}

// A client that is throttled for the time of a fetch gets no records, and their bytes do not count.
func TestFetchThrottledForItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			rate, percentage float64
			want             int32
		}{{100, 10, 1000}, {100, 50, 0}, {10, 10, 90_000}} {
			s, nc := servePipe(t, map[int16]api.Handler{12: func(_ *api.Server, c *api.Call) (api.Response, error) {
				<-time.After(2 * time.Second)
				r := kmsg.NewPtrHeartbeatResponse()
				r.Version, r.ThrottleMillis = c.Header.Version, c.Quota.Fetched(1000)
				return r, nil
			}})
			image := limited(t, controller.ConsumerByteRate, map[string]float64{"ANONYMOUS": c.rate})
			user := "ANONYMOUS"
			image, _, err := controller.Merge(image, []controller.Record{&controller.ClientQuotaRecord{
				Entity: []controller.QuotaPart{{Type: "user", Name: &user}}, Key: controller.RequestPercentage, Value: c.percentage}}, 2, 1)
			if err != nil {
				t.Fatal(err)
			}
			s.clientQuotas.setLimits(image)
			q := kmsg.NewPtrHeartbeatRequest()
			q.Version = 1
			if _, err := nc.Write(frame(q, 1)); err != nil {
				t.Fatal(err)
			}
			_, b := readFrame(t, nc)
			r := kmsg.NewPtrHeartbeatResponse()
			r.Version = 1
			if err := r.ReadFrom(b); err != nil || r.ThrottleMillis != c.want {
				t.Errorf("%+v: throttled for %d ms; %v", c, r.ThrottleMillis, err)
			}
			who := controller.QuotaEntity{User: controller.QuotaFor(user)}
			if again := s.clientQuotas.countUnits(fetching, who, 100, 1000, true, time.Now()); (again == 0) != (c.want > 0) {
				t.Errorf("%+v: what was fetched counts, or not: another wait is %d ms", c, again)
			}
		}
	})
}

// TestSentBytesCount checks that bytes which a throttled client gets in any case count.
func TestSentBytesCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, nc := servePipe(t, map[int16]api.Handler{12: func(_ *api.Server, c *api.Call) (api.Response, error) {
			r := kmsg.NewPtrHeartbeatResponse()
			r.Version, r.ThrottleMillis = c.Header.Version, c.Quota.Sent(2000)
			return r, nil
		}})
		s.clientQuotas.setLimits(limited(t, controller.ConsumerByteRate, map[string]float64{"ANONYMOUS": 100}))
		for i := range 3 {
			q := kmsg.NewPtrHeartbeatRequest()
			q.Version = 1
			if _, err := nc.Write(frame(q, int32(i))); err != nil {
				t.Fatal(err)
			}
			_, b := readFrame(t, nc)
			r := kmsg.NewPtrHeartbeatResponse()
			r.Version = 1
			if err := r.ReadFrom(b); err != nil || r.ThrottleMillis < 10_000 {
				t.Errorf("request %d: throttled for %d ms; %v", i, r.ThrottleMillis, err)
			}
		}
	})
}

// The connections of an address that connects too often are closed after a wait.
func TestConnectionCreationRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := servePipe(t, nil)
		s.clientQuotas.setLimits(limited(t, controller.ConnectionCreationRate, map[string]float64{"@::ffff:1.1.1.1": 1, "@*": 2}))
		for ip, free := range map[string]int{"1.1.1.1": 10, "2.2.2.2": 20} {
			for i := range free + 5 {
				if wait := s.clientQuotas.countConnection(ip, time.Now()); (wait > 0) != (i >= free) || wait > time.Second {
					t.Errorf("connection %d from %s waits %v", i, ip, wait)
				}
			}
		}
		here, there := net.Pipe()
		began := time.Now()
		s.closeLater(there, time.Second)
		if _, err := here.Read(make([]byte, 1)); err == nil || time.Since(began) != time.Second {
			t.Errorf("closed after %v: %v", time.Since(began), err)
		}
	})
}

// A client that the controller throttles gets its response at once. Its next request waits for the
// controller's throttle time, or for the broker's where that is longer.
func TestThrottledByController(t *testing.T) {
	for _, c := range []struct {
		quota         float64
		controller, w int32
	}{{0, 7000, 7000}, {10, 700, 1000}, {10, 0, 1000}, {0, 0, 0}} {
		synctest.Test(t, func(t *testing.T) {
			s, nc := servePipe(t, map[int16]api.Handler{19: func(_ *api.Server, call *api.Call) (api.Response, error) {
				if c.quota > 0 {
					<-time.After(2 * time.Second)
				}
				r := kmsg.NewPtrCreateTopicsResponse()
				r.Version, r.ThrottleMillis = call.Header.Version, c.controller
				return &api.Pending{Wait: func(context.Context) (api.Response, error) { return r, nil }}, nil
			}})
			if c.quota > 0 {
				s.clientQuotas.setLimits(limited(t, controller.RequestPercentage, map[string]float64{"*": c.quota}))
			}
			q := kmsg.NewPtrCreateTopicsRequest()
			q.Version = 4
			for i := range 3 {
				began := time.Now()
				if c.quota > 0 {
					began = began.Add(2 * time.Second)
				}
				if _, err := nc.Write(frame(q, 1)); err != nil {
					t.Fatal(err)
				}
				_, b := readFrame(t, nc)
				r := kmsg.NewPtrCreateTopicsResponse()
				r.Version = 4
				wait := time.Duration(min(i, 1)) * time.Duration(c.w) * time.Millisecond
				if err := r.ReadFrom(b); err != nil || r.ThrottleMillis != c.w || time.Since(began) != wait {
					t.Errorf("%+v: answer %d after %v, throttled for %d ms; %v", c, i, time.Since(began), r.ThrottleMillis, err)
				}
			}
		})
	}
}
