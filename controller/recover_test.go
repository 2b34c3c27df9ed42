package controller

import (
	"slices"
	"testing"
)

func TestRecover(t *testing.T) {
	w := elrCluster(t)
	w.stopAll()
	for id := range int32(3) {
		w.restart(id, true)
		w.beat(id, nil)
	}
	old := w.m
	for _, survivors := range [][]int32{{2}, nil, {1, 2}} {
		img, loss, err := Recover(old, survivors, old.Offset, old.Epoch, 7)
		if err == nil {
			err = CheckInvariants(old, img)
		}
		if err != nil {
			t.Fatal(err)
		}
		p, was := img.Topic("t").Partitions[0], old.Topic("t").Partitions[0]
		if p.LeaderEpoch < was.LeaderEpoch+recoveryEpochs || p.PartitionEpoch < was.PartitionEpoch+recoveryEpochs ||
			img.NextProducerID() < old.NextProducerID()+producerIDHalf || len(img.Brokers()) != len(survivors) {
			t.Errorf("survivors %v: %+v, producer id %d", survivors, p, img.NextProducerID())
		}
		// Broker 0 is in sync, and broker 1 eligible.
		if slices.Contains(loss.AtRisk, "t-0") != (len(survivors) == 1) || slices.Contains(loss.Offline, "t-0") != (survivors == nil) {
			t.Errorf("survivors %v: %+v", survivors, loss)
		}
		if len(survivors) < 2 {
			continue
		}
		w.m = img
		w.beat(1, nil)
		w.beat(2, nil)
		w.reportLength(1, LogLength{End: 5})
		w.want("t", -1, nil, nil)
		w.reportLength(2, LogLength{End: 9})
		w.want("t", 2, []int32{2}, nil)
	}
}
