package recovery

import (
	"fmt"
	"slices"

	"weir/broker/internal/remote/tier"
	"weir/controller"
)

// liftRetention returns the records that keep a topic's retention from deleting what the recovery has just saved:
//
//   - any records, if the logs are newer than the metadata, because the limit may have been raised since;
//   - a whole partition that has expired in its backup.
func (p *Plan) liftRetention(q Request, img *controller.Image, t *controller.Topic, logs []logCopy) (records []controller.Record) {
	layers := img.Layers(q.Settings, p.NodeID)
	layers.Topic = img.Config(controller.TopicConfig, t.Name)
	c := layers.TopicConfig()
	lift := func(name string, limit int64, applies func(logCopy) bool) {
		if c.CleanupDelete && limit >= 0 && len(logs) > 0 && (slices.ContainsFunc(logs, applies) || p.logsAreNewer && tier.IsTiered(img, t)) {
			records = append(records, &controller.ConfigRecord{
				ResourceType: controller.TopicConfig, ResourceName: t.Name, Name: name, Value: new("-1"),
			})
			p.Retained = append(p.Retained, fmt.Sprintf("%s(%s=%d)", t.Name, name, limit))
		}
	}
	expired := func(ms int64) bool { return ms > 0 && q.NowMs-ms > c.RetentionMs }
	lift("retention.ms", c.RetentionMs, func(l logCopy) bool {
		return p.logsAreNewer && expired(l.OldestMs) || q.Restore && expired(l.NewestMs)
	})
	lift("retention.bytes", c.RetentionBytes, func(l logCopy) bool { return p.logsAreNewer && l.Size > c.RetentionBytes })
	return records
}
