package tier

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"weir/config"
	"weir/internal/sys/budget"
)

// Options are the settings of the store that Kafka leaves to its plug-ins. They have the names of
// Aiven's plug-in.
type Options struct {
	Prefix          string // begins the keys of all objects (key.prefix)
	ChunkBytes      int64  // how much is read at once (chunk.size)
	CacheBytes      int64  // memory for records that were read (fetch.chunk.cache.size)
	IndexCacheBytes int64  // memory for indexes (fetch.indexes.cache.size)
	CopyRate        int64  // upload.rate.limit.bytes.per.second
	Folder          string // has the objects, instead of a bucket; "" if there is none
	// Storage are the settings of the bucket, and StoragePrefix begins their names.
	Storage       map[string]string
	StoragePrefix string
	Warnings      []string // settings without effect that a user may rely on

	isSet map[string]bool // the sizes that are configured
}

// Defaults of settings that Aiven's plug-in either requires or leaves out.
const (
	defaultChunk      = 4 << 20
	defaultCache      = 64 << 20
	defaultIndexCache = 10 << 20
)

// ReadOptions reads the settings of the store. It returns an error for a setting that Weir does not
// support if the records would otherwise get into the wrong place.
func ReadOptions(s *config.Static) (*Options, error) {
	prefix := s.String("remote.log.storage.manager.impl.prefix")
	values := s.Below(prefix)
	o := &Options{
		Prefix:        values["key.prefix"],
		Storage:       s.Below(prefix + "storage."),
		StoragePrefix: prefix + "storage.",
		isSet:         map[string]bool{},
	}
	wrong := func(name, why string) error { return fmt.Errorf("%s%s=%s: %s", prefix, name, values[name], why) }
	backend := values["storage.backend.class"]
	var err error
	if o.Folder, err = findFolder(s, prefix, values); err != nil {
		return nil, err
	}
	switch {
	case isTrue(values["encryption.enabled"]):
		return nil, wrong("encryption.enabled", "Weir does not encrypt objects itself: use the bucket's "+
			"server-side encryption, and remove this config")
	case backend != "" && !strings.HasSuffix(backend, ".S3Storage") && o.Folder == "":
		return nil, wrong("storage.backend.class", "Weir stores records in S3, in S3-compatible stores, or in a "+
			"directory (FileSystemStorage)")
	case values["segment.format"] != "" && values["segment.format"] != "kafka":
		return nil, wrong("segment.format", "Weir supports only the format kafka")
	}
	if isTrue(values["compression.enabled"]) {
		o.Warnings = append(o.Warnings, prefix+"compression.enabled has no effect: objects keep the "+
			"producers' compression")
	}
	isOnDisk := strings.HasSuffix(values["fetch.chunk.cache.class"], ".DiskChunkCache")
	if isOnDisk && values["fetch.chunk.cache.size"] != "" {
		delete(values, "fetch.chunk.cache.size")
		o.Warnings = append(o.Warnings, fmt.Sprintf("%sfetch.chunk.cache.size has no effect with DiskChunkCache, "+
			"because it is the size of a cache on disk: Weir uses %d MiB of memory", prefix, defaultCache>>20))
	}
	for _, x := range [...]struct {
		name            string
		field           *int64
		byDefault       int64
		lowest, highest int64
	}{
		{"chunk.size", &o.ChunkBytes, defaultChunk, 1, 1<<30 - 1},
		{"fetch.chunk.cache.size", &o.CacheBytes, defaultCache, -1, math.MaxInt64},
		{"fetch.indexes.cache.size", &o.IndexCacheBytes, defaultIndexCache, -1, math.MaxInt64},
		{"upload.rate.limit.bytes.per.second", &o.CopyRate, math.MaxInt64, 1 << 20, 1_000_000_000},
	} {
		*x.field = x.byDefault
		text := strings.TrimSpace(values[x.name])
		if text == "" {
			continue
		}
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < x.lowest || n > x.highest {
			return nil, wrong(x.name, fmt.Sprintf("must be a number from %d to %d", x.lowest, x.highest))
		}
		if n >= 0 { // Aiven's plug-in takes -1 for no limit, but the memory of a broker has one
			*x.field, o.isSet[x.name] = n, true
		}
	}
	o.ChunkBytes = max(o.ChunkBytes, 64<<10)
	return o, nil
}

// The smallest caches still hold the indexes and chunks of the 8 partitions that a Fetch reads in
// turn, and what is read ahead for them.
const (
	minIndexCache = 12 * firstIndexRead
	minCache      = 1 << 20
)

// Reserve sets memory aside for the caches, and lowers the sizes that are not configured to fit it.
// The result is for Config.Memory.
func (o *Options) Reserve(pool *budget.Pool) budget.Lease {
	const whole = defaultCache + defaultIndexCache
	l := pool.SetAside(whole)
	lower := func(name string, size *int64, to int64) {
		if !o.isSet[name] {
			*size = min(*size, to)
		}
	}
	indexes := max(int64(l.Held())*defaultIndexCache/whole, minIndexCache)
	chunks := max(int64(l.Held())-indexes, minCache)
	lower("fetch.indexes.cache.size", &o.IndexCacheBytes, indexes)
	lower("fetch.chunk.cache.size", &o.CacheBytes, chunks)
	lower("chunk.size", &o.ChunkBytes, chunks/(defaultCache/defaultChunk))
	return l
}

// LimitCaches lets the caches use a quarter of the memory that the process has. A file for Aiven's
// plug-in may come from a machine that has more.
func (o *Options) LimitCaches() { o.limitCaches(budget.FindLimits().Available()) }

func (o *Options) limitCaches(memory int64) {
	highest := memory / 4
	if memory <= 0 || o.CacheBytes+o.IndexCacheBytes <= highest {
		return
	}
	o.IndexCacheBytes = min(o.IndexCacheBytes, highest/4)
	o.CacheBytes = min(o.CacheBytes, highest-o.IndexCacheBytes)
	o.Warnings = append(o.Warnings, fmt.Sprintf("the tiered storage caches are limited to %d MiB instead of the "+
		"configured size: that is a quarter of the broker's memory limit", highest>>20))
}

func isTrue(text string) bool { return strings.EqualFold(strings.TrimSpace(text), "true") }
