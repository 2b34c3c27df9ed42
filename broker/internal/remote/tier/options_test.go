package tier

import (
	"strings"
	"testing"

	"weir/config"
	"weir/internal/sys/budget"
)

// With Aiven's DiskChunkCache, the size of the cache is space on a disk, and no memory.
func TestSizeOfDiskCache(t *testing.T) {
	for class, want := range map[string]int64{
		"io.aiven.kafka.tieredstorage.fetch.cache.DiskChunkCache":   defaultCache,
		"io.aiven.kafka.tieredstorage.fetch.cache.MemoryChunkCache": 100 << 30,
		"": 100 << 30,
	} {
		static, _, err := config.Resolve(config.FromMap("test", map[string]string{
			"rsm.config.fetch.chunk.cache.class": class, "rsm.config.fetch.chunk.cache.size": "107374182400",
		}))
		if err != nil {
			t.Fatal(err)
		}
		o, err := ReadOptions(static)
		if err != nil || o.CacheBytes != want || (len(o.Warnings) > 0) != (want == defaultCache) {
			t.Errorf("%q: a cache of %d bytes, warnings %q, %v", class, o.CacheBytes, o.Warnings, err)
		}
	}
}

// A cache must not take the memory that the broker needs for everything else.
func TestCachesFitIntoMemory(t *testing.T) {
	const large, memory = 100 << 30, 1 << 30
	for _, x := range []struct {
		name                                   string
		cache, indexes, wantCache, wantIndexes int64
	}{
		{name: "both fit", cache: defaultCache, indexes: defaultIndexCache, wantCache: defaultCache, wantIndexes: defaultIndexCache},
		{name: "large cache", cache: large, indexes: defaultIndexCache, wantCache: memory/4 - defaultIndexCache, wantIndexes: defaultIndexCache},
		{name: "large caches", cache: large, indexes: large, wantCache: memory / 16 * 3, wantIndexes: memory / 16},
	} {
		o := Options{CacheBytes: x.cache, IndexCacheBytes: x.indexes}
		o.limitCaches(memory)
		isLowered := x.cache != x.wantCache
		if o.CacheBytes != x.wantCache || o.IndexCacheBytes != x.wantIndexes || (len(o.Warnings) > 0) != isLowered {
			t.Errorf("%s: %+v", x.name, o)
		}
	}
}

// The storage classes that keep objects on a disk get a folder.
func TestFolderOption(t *testing.T) {
	const (
		local = "remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage"
		aiven = "remote.log.storage.manager.class.name=io.aiven.kafka.tieredstorage.RemoteStorageManager"
		files = "rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage"
		s3    = "rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.s3.S3Storage"
		azure = "rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.azure.AzureBlobStorage"
	)
	for _, x := range []struct {
		settings    []string
		folder, err string
	}{
		{[]string{local, "rsm.config.dir=/a"}, "/a", ""},
		{[]string{local, "remote.log.storage.manager.impl.prefix=x.", "x.dir=/a"}, "/a", ""},
		{[]string{local}, "", "rsm.config.dir: tiered storage needs the path of a directory"},
		{[]string{local, "rsm.config.dir=/a", "rsm.config.storage.s3.bucket.name=b"}, "", ""},
		{[]string{aiven, files, "rsm.config.storage.root=/b"}, "/b", ""},
		{[]string{aiven, files}, "", "rsm.config.storage.root: tiered storage needs the path of a directory"},
		{[]string{aiven, s3, "rsm.config.dir=/a", "rsm.config.storage.root=/b"}, "", ""},
		{[]string{aiven, azure, "rsm.config.storage.root=/b"}, "", "AzureBlobStorage: Weir stores records in S3"},
		{[]string{"rsm.config.dir=/a"}, "", ""},
	} {
		source, err := config.FromSets(x.settings)
		if err != nil {
			t.Fatal(err)
		}
		static, _, err := config.Resolve(source)
		if err != nil {
			t.Fatal(err)
		}
		o, err := ReadOptions(static)
		switch {
		case x.err != "":
			if err == nil || !strings.Contains(err.Error(), x.err) {
				t.Errorf("%q: %v", x.settings, err)
			}
		case err != nil || o.Folder != x.folder:
			t.Errorf("%q: %+v, %v", x.settings, o, err)
		}
	}
}

func TestDefaultCachesFitTheBudget(t *testing.T) {
	defaults := Options{ChunkBytes: defaultChunk, CacheBytes: defaultCache, IndexCacheBytes: defaultIndexCache,
		isSet: map[string]bool{"chunk.size": true}}
	o := defaults
	if o.Reserve(budget.New(budget.Limits{}).Remote); o.CacheBytes != defaultCache {
		t.Errorf("without a limit: %+v", o)
	}
	o = defaults
	o.Reserve(budget.NewPool("remote", 4<<20, "the test"))
	if o.CacheBytes+o.IndexCacheBytes > 2<<20 || o.ChunkBytes != defaultChunk {
		t.Errorf("in 4 MiB: %+v", o)
	}
}
