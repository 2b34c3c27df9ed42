package object

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
)

// Cluster is what a bucket knows of a cluster, apart from its topics.
type Cluster struct {
	// Directories are the ids of the log directories of all brokers. If a cluster is lost, another
	// one can get its id, but never its directories.
	Directories []string `json:"directories"`
	// Lost are topics of lost clusters whose records this cluster shows or has shown.
	Lost []LostTopic `json:"lost"`
}

// LostTopic names a topic of a lost cluster.
type LostTopic struct {
	Cluster string `json:"cluster"`
	ID      string `json:"id"`
}

// ClusterPrefix begins the names of objects that describe a cluster.
const ClusterPrefix = "cluster-"

// Encode returns the contents of the object. The same cluster always has the same contents.
func (c Cluster) Encode() []byte {
	b, err := json.Marshal(c)
	if err != nil {
		panic("object: " + err.Error()) // strings always have a form in JSON
	}
	return append(b, '\n')
}

// ClusterName returns the name of an object with these contents.
func ClusterName(contents []byte) string {
	return fmt.Sprintf(ClusterPrefix+"%08x.json", crc32.Checksum(contents, castagnoli))
}

// ParseCluster parses the contents of the object with this name. The error wraps
// protocol.ErrMalformed.
func ParseCluster(name string, contents []byte) (c Cluster, err error) {
	if !HasContents(name, contents) {
		return c, damaged("the checksum of %s is wrong", name)
	}
	if err := json.Unmarshal(contents, &c); err != nil {
		return c, damaged("%s: %v", name, err)
	}
	return c, nil
}
