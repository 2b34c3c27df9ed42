package kafkadatatest

import (
	"os"
	"path/filepath"
	"testing"
)

// Each sample has the folder of a partition, and records in the answers.
func TestSamples(t *testing.T) {
	for _, name := range All {
		dir := Unpack(t, name)
		data := "data"
		if name == Kafka44ThreeKilled {
			data = "data2"
		}
		files, err := filepath.Glob(filepath.Join(dir, data, "orders-2-0", "*.log"))
		if err != nil || len(files) < 2 {
			t.Errorf("%s: the segments of orders-2-0 are %v (%v)", name, files, err)
		}
		if _, err := os.Stat(filepath.Join(dir, data, "meta.properties")); err != nil {
			t.Error(err)
		}
		a := ReadAnswers(t, name)
		if len(a.Topics) < 3 || len(a.Partitions) != 6 || len(a.Records) < 1000 || len(a.Offsets) == 0 {
			t.Errorf("%s: %d topics, %d partitions, %d records, %d offsets of groups",
				name, len(a.Topics), len(a.Partitions), len(a.Records), len(a.Offsets))
		}
	}
}
