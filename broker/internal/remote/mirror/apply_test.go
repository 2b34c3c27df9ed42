package mirror

import (
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"weir/broker/internal/remote/source"
	"weir/config"
	"weir/controller"
	"weir/internal/net/peer"
)

// A broker begins to follow as soon as the setting names a source, although the node publishes the
// new metadata later.
func TestFollowAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked [][]string
		f := New(Config{
			NodeID:   1,
			Settings: &config.Static{},
			Brokers:  peer.NewPool(peer.Config{}),
			Connect: func(sources []string) (*source.Client, error) {
				asked = append(asked, sources)
				return nil, errors.New("no source")
			},
			Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
		})
		go f.Run(t.Context())
		synctest.Wait()
		address := "source:9092"
		img, delta, err := controller.Merge(controller.NewImage(), []controller.Record{
			&controller.ConfigRecord{ResourceType: controller.BrokerConfig, Name: config.Follow, Value: &address},
		}, 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		f.Apply(nil, img, delta)
		synctest.Wait()
		if len(asked) != 1 || !slices.Equal(asked[0], []string{address}) {
			t.Errorf("the broker connected to %q", asked)
		}
	})
}

func TestFollowCorrectedAddressAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked []string
		f := New(Config{NodeID: 1, Settings: &config.Static{}, Brokers: peer.NewPool(peer.Config{}),
			Log: slog.New(slog.DiscardHandler)})
		f.cfg.Connect = func(sources []string) (*source.Client, error) {
			asked = append(asked, sources...)
			select { // like a session, which ends when the setting changes
			case <-f.changed:
			case <-t.Context().Done():
			}
			return nil, errors.New("no source")
		}
		go f.Run(t.Context())
		synctest.Wait()
		addresses := []string{"wrong:9092", "source:9092"}
		for _, address := range addresses {
			old := f.image.Load()
			img, delta, err := controller.Merge(old, []controller.Record{
				&controller.ConfigRecord{ResourceType: controller.BrokerConfig, Name: config.Follow, Value: &address},
			}, old.Offset+1, 1)
			if err != nil {
				t.Fatal(err)
			}
			f.Apply(old, img, delta)
			synctest.Wait()
		}
		if !slices.Equal(asked, addresses) {
			t.Errorf("the broker connected to %q", asked)
		}
	})
}

func TestCopyStartsPaused(t *testing.T) {
	for _, where := range []string{"static", "", "1"} {
		synctest.Test(t, func(t *testing.T) {
			address, static := "source:9092", map[string]string{}
			if where == "static" {
				static[config.Follow] = address
			}
			settings, _, err := config.Resolve(config.FromMap("test", static))
			if err != nil {
				t.Fatal(err)
			}
			var log strings.Builder
			connects := 0
			f := New(Config{
				NodeID: 1, Settings: settings, Brokers: peer.NewPool(peer.Config{}),
				Connect: func([]string) (*source.Client, error) {
					connects++
					return nil, errors.New("no source")
				},
				Log: slog.New(slog.NewTextHandler(&log, nil)),
			})
			apply := func(records ...controller.Record) {
				old := f.image.Load()
				img, delta, err := controller.Merge(old, records, old.Offset+1, 1)
				if err != nil {
					t.Fatal(err)
				}
				f.Apply(old, img, delta)
			}
			follow := func(broker string) {
				apply(&controller.ConfigRecord{
					ResourceType: controller.BrokerConfig, ResourceName: broker, Name: config.Follow, Value: &address,
				})
			}
			if where != "static" {
				follow(where)
			}
			for range 2 { // a copy of a copy
				apply(controller.PauseFollowing(f.image.Load())...)
			}
			go f.Run(t.Context())
			synctest.Wait()
			if connects > 0 || strings.Count(log.String(), address) != 1 {
				t.Errorf("%q: %d connections, and the log %q", where, connects, &log)
			}
			follow("")
			synctest.Wait()
			if connects == 0 {
				t.Errorf("%q: mirroring does not resume", where)
			}
		})
	}
}
