package mirror

import (
	"errors"
	"io"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"

	"weir/broker/peer"
	"weir/broker/source"
	"weir/config"
	"weir/controller"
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
