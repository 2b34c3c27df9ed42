package main

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The formula for Homebrew and the manifest for Scoop name archives that exist, with their sums and
// with files that are in them.
func TestManaged(t *testing.T) {
	t.Chdir(filepath.Join("..", "..", ".."))
	program := filepath.Join(t.TempDir(), "weir")
	if err := os.WriteFile(program, []byte("a program"), 0o700); err != nil {
		t.Fatal(err)
	}
	licenses := filepath.Join(t.TempDir(), "LICENSES.txt")
	if err := os.WriteFile(licenses, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	r := &release{version: "1.2.3", out: t.TempDir(), home: "https://git.example.com/you/weir"}
	for _, platform := range []string{"darwin-amd64", "darwin-arm64", "linux-amd64", "linux-arm64", "windows-amd64"} {
		if err := r.archive(platform, []string{program, licenses}); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.writeManaged(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(r.out, "weir.json")); err == nil {
		t.Error("there is a manifest without the archive for arm64")
	}
	if err := r.archive("windows-arm64", []string{program, licenses}); err != nil {
		t.Fatal(err)
	}
	homeless := &release{version: r.version, out: t.TempDir()}
	if err := os.CopyFS(homeless.out, os.DirFS(r.out)); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(r.writeManaged(), homeless.writeManaged()); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(homeless.out, "weir.json")); err == nil {
		t.Error("there is a manifest without the repository's address")
	}

	formula := readText(t, filepath.Join(r.out, "weir.rb"))
	pairs := regexp.MustCompile(`url "(.*)"\n *sha256 "(.*)"`).FindAllStringSubmatch(formula, -1)
	if len(pairs) != 4 || strings.Contains(formula, "{{") || !strings.Contains(formula, `version "1.2.3"`) {
		t.Errorf("the formula has %d archives:\n%s", len(pairs), formula)
	}
	for _, pair := range pairs {
		checkArchive(t, r, pair[1], pair[2])
	}
	inside := namesInTar(t, filepath.Join(r.out, "weir-1.2.3-darwin-arm64.tar.gz"))
	for _, line := range regexp.MustCompile(`\.install (".*")`).FindAllStringSubmatch(formula, -1) {
		for name := range strings.SplitSeq(line[1], ", ") {
			want := "weir-1.2.3-darwin-arm64/" + strings.Trim(name, `"`)
			if !slices.ContainsFunc(inside, func(file string) bool { return file == want || strings.HasPrefix(file, want+"/") }) {
				t.Errorf("the formula installs %s, which is not in the archive", name)
			}
		}
	}

	var manifest struct {
		Version, Bin string
		Persist      []string
		Architecture map[string]struct {
			URL, Hash string
			Dir       string `json:"extract_dir"`
		}
	}
	if err := json.Unmarshal([]byte(readText(t, filepath.Join(r.out, "weir.json"))), &manifest); err != nil {
		t.Fatal(err)
	}
	if manifest.Version != "1.2.3" || manifest.Bin != "weir.exe" || len(manifest.Architecture) != 2 ||
		!slices.Equal(manifest.Persist, []string{"server.properties", "data"}) { // log.dirs=data must survive an update
		t.Errorf("the manifest is %+v", manifest)
	}
	for _, a := range manifest.Architecture {
		checkArchive(t, r, a.URL, a.Hash)
		if a.Dir+".zip" != path.Base(a.URL) {
			t.Errorf("the folder in %s is %s", a.URL, a.Dir)
		}
		if names := namesInZip(t, filepath.Join(r.out, path.Base(a.URL))); !slices.Contains(names, a.Dir+"/"+manifest.Persist[0]) {
			t.Errorf("%s has no %s", a.URL, manifest.Persist[0])
		}
	}
}

func checkArchive(t *testing.T, r *release, url, sum string) {
	t.Helper()
	const at = "https://git.example.com/you/weir/releases/download/v1.2.3/"
	name, ok := strings.CutPrefix(url, at)
	if !ok {
		t.Errorf("%s does not begin with %s", url, at)
	}
	if got := fmt.Sprintf("%x", sha256.Sum256([]byte(readText(t, filepath.Join(r.out, name))))); got != sum {
		t.Errorf("the checksum of %s is %s, not %s", name, got, sum)
	}
}

func readText(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
