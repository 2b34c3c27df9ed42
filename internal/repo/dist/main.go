// Command dist writes the files of a release to a folder: an archive for each platform, Debian
// packages, packages for the tests of other languages, what Homebrew and Scoop need, a list of the
// libraries in the binary (SBOM), and checksums. Run it with make dist.
//
// Start reading at release. archive.go writes archives, linked_docs.go finds the documents for
// them, licenses.go the licenses, package_managers.go writes files for package managers, and
// testing.go calls the tools of other languages.
package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// Programs that make the parts of a release.
const (
	nfpm      = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0"
	cyclonedx = "github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0"
)

func main() {
	r := release{}
	flag.StringVar(&r.version, "version", "", "the version; by default the binary's own")
	flag.StringVar(&r.home, "home", "",
		"the address of the repository, from whose releases Homebrew and Scoop load the archives; without it, their files are omitted")
	flag.StringVar(&r.out, "out", filepath.Join("bin", "dist"),
		"the folder for the files, which is emptied first")
	platforms := flag.String("platforms",
		"linux/amd64,linux/arm64,darwin/amd64,darwin/arm64,windows/amd64,windows/arm64",
		"the platforms to build for")
	compile := flag.Bool("compile", false,
		"only check that the program compiles for these platforms, and write no files")
	flag.Parse()
	build := r.write
	if *compile {
		build = r.compile
	}
	if err := build(strings.Split(*platforms, ",")); err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
	if !*compile {
		fmt.Println("the release is in " + r.out)
	}
}

// release is what all files of a release have in common.
type release struct {
	version string
	commit  string
	home    string // the address of the repository
	out     string // the folder
}

// versions is the form that Debian, archives and file names can all use.
var versions = regexp.MustCompile(`^[0-9]+\.[0-9]+\.[0-9]+([-+][0-9A-Za-z.+-]+)?$`)

func (r *release) write(platforms []string) error {
	r.commit = output("git", "describe", "--always", "--dirty", "--abbrev=12", "--exclude=*")
	if r.version != "" && !versions.MatchString(r.version) {
		return fmt.Errorf("version %q does not have the form 1.2.3 or 1.2.3-dev", r.version)
	}
	if err := os.RemoveAll(r.out); err != nil {
		return err
	}
	if err := os.MkdirAll(r.out, 0o755); err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "weir-dist-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	own, err := r.build(work, runtime.GOOS, runtime.GOARCH)
	if err != nil {
		return err
	}
	if r.version == "" {
		// weir 0.1.0-dev+0961f29, as Apache Kafka 4.4, ...
		fields := strings.Fields(strings.ReplaceAll(output(own, "version"), ",", " "))
		if len(fields) < 2 || !versions.MatchString(fields[1]) {
			return fmt.Errorf("%s version names no version: %q", own, fields)
		}
		r.version = fields[1]
	}
	if err := eachPlatform(platforms, func(system, arch string) error {
		return r.platform(work, system, arch)
	}); err != nil {
		return err
	}
	if err := r.writeManaged(); err != nil {
		return err
	}
	progress("the list of libraries")
	bill := filepath.Join(r.out, "weir-"+r.version+".cdx.json")
	if err := run(nil, "go", "run", cyclonedx, "bin", "-json", "-output", bill, own); err != nil {
		return err
	}
	return sums(r.out)
}

// compile builds the program for each platform, and removes it again.
func (r *release) compile(platforms []string) error {
	work, err := os.MkdirTemp("", "weir-compile-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	return eachPlatform(platforms, func(system, arch string) error {
		var flags []string
		// Nobody runs these programs, and they compile in half the time without optimization. The
		// one for this machine is in the cache of make build.
		if system != runtime.GOOS || arch != runtime.GOARCH {
			flags = []string{"-gcflags=all=-N -l -dwarf=false"}
		}
		_, err := r.build(work, system, arch, flags...)
		return err
	})
}

// eachPlatform calls do for each platform, such as linux/amd64, until a call fails.
func eachPlatform(platforms []string, do func(system, arch string) error) error {
	for _, p := range platforms {
		system, arch, ok := strings.Cut(p, "/")
		if !ok {
			return fmt.Errorf("platform %q does not have the form linux/amd64", p)
		}
		if err := do(system, arch); err != nil {
			return fmt.Errorf("%s: %w", p, err)
		}
	}
	return nil
}

// platform writes the archive of a platform, and its Debian package.
func (r *release) platform(work, system, arch string) error {
	binary, err := r.build(work, system, arch)
	if err != nil {
		return err
	}
	licenses := filepath.Join(filepath.Dir(binary), "LICENSES.txt")
	if err := writeLicenses(licenses, system, arch); err != nil {
		return err
	}
	built := []string{binary, licenses}
	if err := r.archive(system+"-"+arch, built); err != nil {
		return err
	}
	if err := r.testing(built, system+"/"+arch); err != nil {
		return err
	}
	if system != "linux" {
		return nil
	}
	progress("the Debian package for %s", arch)
	return run([]string{"WEIR_ARCH=" + arch, "WEIR_VERSION=" + r.version, "WEIR_BINARY=" + binary,
		"WEIR_LICENSES=" + licenses},
		"go", "run", nfpm, "package", "--config", "deploy/packages/nfpm.yaml", "--packager", "deb",
		// nfpm's own name for a prerelease has a tilde, which GitHub replaces, so SHA256SUMS would not match.
		"--target", filepath.Join(r.out, "weir_"+r.version+"_"+arch+".deb"))
}

// archive writes the archive of a platform such as linux-amd64: built files, the README with its
// pages, and settings to start from.
func (r *release) archive(platform string, built []string) error {
	pages, err := linkedFiles("README.md")
	if err != nil {
		return err
	}
	base := folderOf(r.version, platform)
	built = append(slices.Clone(built), filepath.Join("deploy", "archive", "server.properties"))
	if strings.HasPrefix(platform, "windows-") {
		return writeZip(filepath.Join(r.out, base+".zip"), base, built, pages)
	}
	return writeTar(filepath.Join(r.out, base+".tar.gz"), base, built, pages)
}

// folderOf returns the name of the folder in the archive of a platform, which is also that of the
// archive.
func folderOf(version, platform string) string { return "weir-" + version + "-" + platform }

// build builds the binary as make build does, and returns its path.
func (r *release) build(work, system, arch string, flags ...string) (string, error) {
	name := filepath.Join(work, system+"-"+arch, "weir")
	if system == "windows" {
		name += ".exe"
	}
	if _, err := os.Stat(name); err == nil { // any error: the build reports it
		return name, nil
	}
	progress("the program for %s/%s", system, arch)
	link := "-s -w -X main.commit=" + r.commit
	if r.version != "" {
		link += " -X main.version=" + r.version
	}
	args := append([]string{"build", "-trimpath", "-ldflags", link, "-o", name}, flags...)
	env := []string{"CGO_ENABLED=0", "GOOS=" + system, "GOARCH=" + arch}
	return name, run(env, "go", append(args, "./cmd/weir")...)
}

// sums writes the file SHA256SUMS, which sha256sum -c reads.
func sums(dir string) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var list bytes.Buffer
	for _, f := range files {
		sum, err := sum(filepath.Join(dir, f.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(&list, "%x  %s\n", sum, f.Name())
	}
	return os.WriteFile(filepath.Join(dir, "SHA256SUMS"), list.Bytes(), 0o644)
}

func sum(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	h := sha256.New()
	_, err = io.Copy(h, f)
	return h.Sum(nil), err
}

// progress says which part of the release is being built, because each can take a minute.
func progress(part string, args ...any) {
	fmt.Printf("building "+part+"\n", args...)
}

// run runs a command with additional environment variables.
func run(env []string, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return errors.Join(fmt.Errorf("%s %s: %w", name, strings.Join(args, " "), err),
			errors.New(string(out)))
	}
	return nil
}

// output returns what a command prints, or "" if it fails.
func output(name string, args ...string) string {
	out, err := exec.Command(name, args...).Output()
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(out))
}
