package workload

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
)

// tieredConfigs returns configs that keep only the newest records local, if the workload is tiered.
func (w *Workload) tieredConfigs() map[string]string {
	if !w.cfg.Tiered {
		return nil
	}
	return map[string]string{"remote.storage.enable": "true", "local.retention.bytes": "1", "segment.ms": millis(w.cfg.Roll)}
}

func (w *Workload) startTiered() {
	w.startProducers(TieredTopic, w.tieredConfigs())
	w.parts = append(w.parts, part{name: TieredTopic, worked: func(ctx context.Context) error {
		starts, err := offsets(kadm.NewClient(w.admin).ListLocalLogStartOffsets(ctx, TieredTopic))
		if err != nil || len(starts) == 0 {
			return cmp.Or(err, errors.New("all records are still local"))
		}
		w.t.Logf("%s: records that are only in tiered storage: %v", TieredTopic, starts)
		return nil
	}})
}
