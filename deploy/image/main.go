// Command image packages a static binary as a container image without a container engine. The
// output is reproducible and works with docker load, podman load, ctr image import and skopeo.
//
// It is a module of its own, so that programs that embed Holdfast do not depend on its libraries.
package main

import (
	"bytes"
	"debug/elf"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"
)

func main() {
	if err := run(os.Args[1:], os.LookupEnv, os.Stdout); err != nil {
		fmt.Fprintf(os.Stderr, "image: %v\n", err)
		os.Exit(1)
	}
}

// run writes the archive and prints the image's ID.
func run(args []string, lookupEnv func(string) (string, bool), stdout io.Writer) error {
	flags := flag.NewFlagSet("image", flag.ContinueOnError)
	flags.SetOutput(stdout)
	binary := flags.String("binary", "", "static `file` that the image runs")
	output := flags.String("o", "", "archive to write")
	name := flags.String("name", "holdfast:devel", "image name and tag")
	version := flags.String("version", "", "value of the version label")
	arch := flags.String("arch", "amd64", "GOARCH of the binary")
	dynamic := flags.Bool("allow-dynamic", false, "accept a binary that needs a dynamic loader, which the container must then mount")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *binary == "" || *output == "" || flags.NArg() > 0 {
		return errors.New("want -binary FILE and -o ARCHIVE, and no arguments")
	}
	created, err := sourceDate(lookupEnv)
	if err != nil {
		return err
	}
	content, err := os.ReadFile(*binary)
	if err != nil {
		return err
	}
	if err := checkBinary(content, *arch, *dynamic); err != nil {
		return fmt.Errorf("%s: %w", *binary, err)
	}
	archive, digest, err := makeArchive(imageInputs{name: *name, version: *version, arch: *arch, binary: content, created: created})
	if err != nil {
		return err
	}
	if err := os.WriteFile(*output, archive, 0o644); err != nil {
		return err
	}
	_, err = fmt.Fprintf(stdout, "%s %s linux/%s %s\n", *output, *name, *arch, digest)
	return err
}

// sourceDate returns the modification time for all files: SOURCE_DATE_EPOCH
// (https://reproducible-builds.org/specs/source-date-epoch/), or the Unix epoch if it is unset.
func sourceDate(lookupEnv func(string) (string, bool)) (time.Time, error) {
	text, ok := lookupEnv("SOURCE_DATE_EPOCH")
	if !ok || text == "" {
		return time.Unix(0, 0).UTC(), nil
	}
	seconds, err := strconv.ParseInt(text, 10, 64)
	if err != nil || seconds < 0 {
		return time.Time{}, fmt.Errorf("SOURCE_DATE_EPOCH is %q: want seconds since 1970", text)
	}
	return time.Unix(seconds, 0).UTC(), nil
}

// checkBinary verifies that content is an executable for arch, and statically linked unless dynamic is set.
func checkBinary(content []byte, arch string, dynamic bool) error {
	machines := map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64}
	want, ok := machines[arch]
	if !ok {
		return fmt.Errorf("architecture %q: want amd64 or arm64", arch)
	}
	f, err := elf.NewFile(bytes.NewReader(content))
	if err != nil {
		return fmt.Errorf("not a Linux executable (build with GOOS=linux): %w", err)
	}
	if f.Machine != want {
		return fmt.Errorf("built for %v, want %s (build with GOARCH=%s)", f.Machine, arch, arch)
	}
	for _, segment := range f.Progs {
		if segment.Type == elf.PT_INTERP && !dynamic {
			return errors.New("not static: build with CGO_ENABLED=0")
		}
	}
	return nil
}
