package encrypt

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/protocol"
	"weir/proxy/filter"
)

const month = 30 * 24 * time.Hour

// scene is a filter that has written sealed to the topic t, so that it has a token and a data key.
type scene struct {
	*testing.T
	*troubledService
	f      *Filter
	sealed []byte
}

// check verifies whether the topic t can be written and read.
func (s scene) check(when string, works bool) {
	s.Helper()
	if _, err := produce(s.f, "t"); (err == nil) != works {
		s.Fatalf("%s, producing: %v", when, err)
	}
	if err := consume(s.f, "t", s.sealed); (err == nil) != works {
		s.Fatalf("%s, consuming: %v", when, err)
	}
}

// usesVersion verifies which version of the service's key protects the next record.
func (s scene) usesVersion(version byte) {
	s.Helper()
	sealed := mustProduce(s.T, s.f, "t")
	s.set(func(x *trouble) { x.disabledBelow, x.delay = version, 0 })
	if err := consume(s.start(), "t", sealed); err != nil {
		s.Fatal("the record has an old version of the key:", err)
	}
}

func fails(failure string) func(*trouble) { return func(x *trouble) { x.failure = failure } }

// outage is a failure that must keep cached keys in use, and that is logged for a number of causes.
func outage(begin func(*trouble), warnings int) func(scene) {
	return func(s scene) {
		s.set(begin)
		pass(70*time.Minute, 30*time.Second, func() {
			began := time.Now()
			s.check("during the outage", true)
			if time.Since(began) > 0 {
				s.Fatal("a busy topic waits for the service")
			}
		})
		idle(month)
		s.check("after a quiet month", true)
		for _, topic := range []string{"new", "other"} {
			if _, err := produce(s.f, topic); err == nil || refuseRecords(err).ErrorCode != int16(protocol.NotEnoughReplicas) {
				s.Error("a topic without a data key:", err)
			}
			idle(time.Minute)
		}
		if s.warnings() > warnings || s.warnings() == 0 {
			s.Errorf("want at most %d warnings:\n%s", warnings, &s.log)
		}
		s.set(func(x *trouble) { x.failure, x.delay, x.loginStatus = "", 0, 0 })
		idle(time.Hour)
		mustProduce(s.T, s.f, "new")
		if !strings.Contains(s.log.String(), "available again") {
			s.Errorf("the end is not logged:\n%s", &s.log)
		}
	}
}

// revocation is a failure that must end the use of cached keys within an hour.
func revocation(failure string, interval, delay time.Duration) func(scene) {
	return func(s scene) {
		s.set(func(x *trouble) { x.failure, x.delay = failure, delay })
		pass(time.Hour, interval, func() {
			if interval < time.Hour {
				_, _ = produce(s.f, "t")
				_ = consume(s.f, "t", s.sealed)
			}
		})
		s.check("after an hour", false)
		before := s.state()
		if before.logins < 2 {
			s.Error("the keys were dropped without a fresh authentication")
		}
		pass(time.Minute, time.Second, func() { s.check("later", false) })
		if now := s.state(); now.logins > before.logins+1 || now.calls > before.calls+20 || s.warnings() > 2 {
			s.Errorf("from %+v to %+v in a minute, log:\n%s", before, now, &s.log)
		}
		s.set(func(x *trouble) { x.failure, x.delay = "", 0 })
		idle(time.Minute)
		s.check("after the key is restored", true)
	}
}

// pauses verifies the number of calls and authentications while new topics are tried for a minute.
func pauses(change func(*trouble), most int) func(scene) {
	return func(s scene) {
		before := s.set(change)
		topics := 0
		pass(time.Minute, 500*time.Millisecond, func() {
			topics++
			_, _ = produce(s.f, fmt.Sprint("new", topics))
		})
		if now := s.state(); now.calls+now.logins > before.calls+before.logins+most {
			s.Errorf("from %+v to %+v in a minute", before, now)
		}
		s.set(func(x *trouble) { x.failure, x.loginStatus = "", 0 })
		idle(time.Minute)
		mustProduce(s.T, s.f, "new")
	}
}

// earlyRenewal verifies that a valid token stays in use while its successor cannot be had.
func earlyRenewal(change func(*trouble)) func(scene) {
	return func(s scene) {
		s.set(change)
		idle(55 * time.Minute)
		mustProduce(s.T, s.f, "new")
		idle(time.Minute)
		if s.state().logins != 2 || s.warnings() != 1 {
			s.Errorf("%+v, log:\n%s", s.state(), &s.log)
		}
	}
}

var failures = map[string]func(scene){
	"slow: the retry of a request finds the key": func(s scene) {
		s.set(func(x *trouble) { x.delay = 2300 * time.Millisecond })
		other := s.start()
		if _, err := produce(s.f, "new"); err == nil || consume(other, "t", s.sealed) == nil {
			s.Error("a request waits for longer than its patience")
		}
		mustProduce(s.T, s.f, "new")
		if err := consume(other, "t", s.sealed); err != nil || s.state().calls != 3 || s.warnings() > 0 {
			s.Errorf("error %v, %+v, log:\n%s", err, s.state(), &s.log)
		}
	},
	"slow: a consumer of old records fails no producer": func(s scene) {
		var old []byte
		for range 40 {
			old = append(old, mustProduce(s.T, s.start(), "t")...)
		}
		s.set(func(x *trouble) { x.delay = 80 * time.Millisecond })
		if consume(s.f, "t", old) == nil {
			s.Error("40 calls fit into one request")
		}
		mustProduce(s.T, s.f, "new")
		if err := consume(s.f, "t", old); err != nil || s.warnings() > 0 {
			s.Errorf("error %v, log:\n%s", err, &s.log)
		}
	},
	"slow: concurrent requests share calls": func(s scene) {
		s.set(func(x *trouble) { x.delay, x.revokedBelow = 100*time.Millisecond, 2 })
		var requests sync.WaitGroup
		for i := range 40 {
			requests.Go(func() {
				if _, err := produce(s.f, fmt.Sprint("new", i%4)); err != nil {
					s.Error(err)
				}
			})
		}
		requests.Wait()
		if now := s.state(); now.calls != 1+2*4 || now.logins != 2 {
			s.Errorf("%+v", now)
		}
	},
	"slow: timeouts": outage(func(x *trouble) { x.delay = time.Hour }, 1),

	"429":              outage(fails("429"), 1),
	"429: back-off":    pauses(fails("429"), 9),
	"429: Retry-After": pauses(func(x *trouble) { x.failure, x.retryAfter = "429", "90" }, 1),
	"429: Retry-After as a date": pauses(func(x *trouble) {
		x.failure, x.retryAfter = "429", time.Now().Add(90*time.Second).UTC().Format(http.TimeFormat)
	}, 1),
	"5xx":                      outage(fails("5xx"), 1),
	"5xx: back-off":            pauses(fails("5xx"), 9),
	"404 from a load balancer": outage(fails("gateway"), 4),

	"denied: busy topic":  revocation("denied", time.Minute, 0),
	"denied: quiet topic": revocation("denied", month, 0),
	"denied: only to the old token": func(s scene) {
		idle(45 * time.Minute)
		s.set(func(x *trouble) { x.revokedBelow = 2 })
		mustProduce(s.T, s.f, "new") // the token is now younger than the data key
		s.set(func(x *trouble) { x.deniedBelow = 3 })
		idle(20 * time.Minute)
		s.check("with a fresh token", true)
	},
	"denied: without a fresh authentication": func(s scene) {
		s.set(func(x *trouble) { x.failure, x.loginStatus = "denied", 503 })
		pass(70*time.Minute, time.Minute, func() { s.check("unconfirmed", true) })
	},

	"expired: token": func(s scene) {
		s.set(func(x *trouble) { x.revokedBelow = 2 })
		mustProduce(s.T, s.f, "new")
		if s.state().logins != 2 || s.warnings() > 0 {
			s.Errorf("%+v, log:\n%s", s.state(), &s.log)
		}
	},
	"expired: every token":          outage(fails("expired"), 1),
	"expired: secret":               outage(func(x *trouble) { x.loginStatus = 400 }, 2),
	"expired: back-off":             pauses(func(x *trouble) { x.revokedBelow, x.loginStatus = 2, 503 }, 10),
	"expired: early renewal fails":  earlyRenewal(func(x *trouble) { x.loginStatus = 503 }),
	"expired: early renewal stalls": earlyRenewal(func(x *trouble) { x.loginDelay = time.Hour }),

	"rotated: busy topic": func(s scene) {
		s.set(func(x *trouble) { x.version = 1 })
		pass(59*time.Minute, time.Minute, func() { s.check("before the hour", true) })
		s.usesVersion(1)
	},
	"rotated: quiet topic": func(s scene) {
		s.set(func(x *trouble) { x.version, x.delay = 1, 2300*time.Millisecond })
		idle(month)
		s.usesVersion(1)
	},
	"rotated: the old version is disabled": func(s scene) {
		s.set(func(x *trouble) { x.version, x.disabledBelow = 1, 1 })
		idle(time.Hour)
		if consume(s.f, "t", s.sealed) == nil {
			s.Error("the old version still decrypts")
		}
		s.usesVersion(1)
	},

	"deleted: busy topic":   revocation("deleted", time.Minute, 0),
	"deleted: quiet topic":  revocation("deleted", month, 0),
	"deleted: slow service": revocation("deleted", month, 2300*time.Millisecond),
	"deleted: disabled":     revocation("disabled", month, 0),
	"deleted: slow confirmation": func(s scene) {
		s.set(func(x *trouble) {
			x.failure, x.delay, x.loginDelay = "deleted", 2300*time.Millisecond, 2300*time.Millisecond
		})
		idle(month)
		s.check("while the proxy confirms the deletion", false)
	},
	"deleted: a later outage restores nothing": func(s scene) {
		s.set(fails("deleted"))
		idle(time.Hour)
		_, _ = produce(s.f, "t")
		idle(time.Hour)
		s.set(fails("5xx"))
		s.check("during the outage", false)
	},
	"deleted: a key for all topics": func(s scene) {
		s.f = s.startWith(s.config("shared"))
		s.sealed = mustProduce(s.T, s.f, "t")
		mustProduce(s.T, s.f, "other")
		s.set(fails("deleted"))
		idle(time.Hour)
		_, _ = produce(s.f, "other")
		idle(time.Hour)
		s.set(fails("5xx"))
		s.check("during an outage", false)
	},

	"reload: filters are inserted, reordered, split and merged": func(s scene) {
		chain := filter.NewChain(s.f)
		sealed := map[string][]byte{}
		// Each argument is the key of a filter, and its topics.
		reload := func(specs ...string) {
			var filters []filter.Filter
			for _, spec := range specs {
				words := strings.Fields(spec)
				f := s.startWith(s.config(words[0]))
				f.topics = words[1:]
				filters = append(filters, f)
			}
			next := filter.NewChain(filters...)
			next.Succeed(chain)
			chain = next
			for _, each := range filters {
				f := each.(*Filter)
				for _, topic := range f.topics {
					if records := mustProduce(s.T, f, topic); sealed[topic] == nil {
						sealed[topic] = records
					} else if err := consume(f, topic, sealed[topic]); err != nil {
						s.Errorf("%q, consuming %s: %v", specs, topic, err)
					}
				}
			}
		}
		reload("one a b", "two c", "one d")
		s.set(fails("5xx"))
		reload("three", "two c", "one d", "one a b")
		reload("one a", "one b", "one d", "two c")
		reload("two c", "one a b d")
	},
	"reload": func(s scene) {
		s.set(fails("5xx"))
		for _, key := range []string{"{topic}", "{topic}", "other"} {
			next := s.startWith(s.config(key))
			next.Succeed(s.f)
			s.f = next
			s.check("after a reload with the key "+key, key != "other")
		}
	},
	"reload: nonces do not repeat": func(s scene) {
		next := s.start()
		next.Succeed(s.f)
		a, b := mustProduce(s.T, next, "t"), mustProduce(s.T, s.f, "t")
		if bytes.Equal(a, s.sealed) || bytes.Equal(a, b) || s.state().calls != 1 {
			s.Errorf("equal ciphertexts, or %d calls", s.state().calls)
		}
	},
}

// Each failure runs against each key service.
func TestFailuresOfKeyServices(t *testing.T) {
	for _, service := range []string{"vault", "kms", "azure", "google"} {
		for name, test := range failures {
			t.Run(service+"/"+name, func(t *testing.T) { runScene(t, service, test) })
		}
	}
}

func runScene(t *testing.T, service string, test func(scene)) {
	withService(t, service, func(t *testing.T, s *troubledService) {
		f := s.start()
		test(scene{t, s, f, mustProduce(t, f, "t")})
	})
}

// Vault locks an AppRole after five failures without a gap of 15 minutes. Reloads do not send the
// secret id again, and a new one is sent immediately.
func TestRejectedSecretID(t *testing.T) {
	runScene(t, "vault", func(s scene) {
		s.set(func(x *trouble) { x.revokedBelow, x.loginStatus = 2, 400 })
		pass(30*time.Minute, 20*time.Second, func() {
			next := s.start()
			next.Succeed(s.f)
			s.f = next
			_, _ = produce(s.f, "new")
		})
		if now := s.set(func(x *trouble) { x.loginStatus = 0 }); now.logins != 2 {
			s.Errorf("the secret id was sent %d times", now.logins-1)
		}
		if err := os.WriteFile(s.secret, []byte("hush-new"), 0o600); err != nil {
			s.Fatal(err)
		}
		idle(minPause)
		mustProduce(s.T, s.f, "new")
	})
}

// A reload with other credentials keeps the data keys, but not the token.
func TestReloadWithOtherCredentials(t *testing.T) {
	runScene(t, "vault", func(s scene) {
		c := s.config("{topic}")
		c.Vault.AppRole.RoleID = "other"
		next := s.startWith(c)
		next.Succeed(s.f)
		mustProduce(s.T, next, "t")
		mustProduce(s.T, next, "new")
		if now := s.state(); now.logins != 2 || now.calls != 2 {
			s.Errorf("%+v", now)
		}
	})
}

func TestRetryAfterOfLogin(t *testing.T) {
	for _, service := range []string{"vault", "azure", "google"} {
		runScene(t, service, pauses(func(x *trouble) { x.revokedBelow, x.loginStatus, x.retryAfter = 2, 429, "90" }, 2))
	}
}

// Vault may not tell a denied key from an invalid token, and may deny lookup-self.
func TestAmbiguousDenialOfVault(t *testing.T) {
	runScene(t, "vault", func(s scene) {
		s.set(func(x *trouble) { x.oldVault, x.revokedBelow = true, 2 })
		mustProduce(s.T, s.f, "new")
		s.set(fails("denied"))
		pass(4*time.Minute, time.Second, func() { _, _ = produce(s.f, "denied") })
		if logins := s.state().logins; logins != 3 {
			s.Errorf("%d authentications", logins)
		}
		idle(time.Hour)
		s.check("after an hour", false)
	})
}

// A configured token that has expired revokes no key. A denial to a valid one does.
func TestConfiguredTokenOfVault(t *testing.T) {
	for _, isOld := range []bool{false, true} {
		runScene(t, "vault", func(s scene) {
			file := saveFile(s.T, "hush-1")
			s.f = s.startWith(Config{Vault: &VaultConfig{URL: s.url, TokenFile: file}})
			s.check("with a valid token", true)
			s.set(func(x *trouble) { x.oldVault = isOld })
			idle(2 * time.Hour)
			s.check("with an expired token", true)
			idle(2 * time.Hour)
			token, _ := s.logIn(s.Context())
			if err := os.WriteFile(file, []byte(token), 0o600); err != nil {
				s.Fatal(err)
			}
			s.set(func(x *trouble) { x.oldVault, x.failure = false, "denied" })
			s.check("with a valid token and a denied key", false)
		})
	}
}
