package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

type imageInputs struct {
	name    string // includes the tag
	version string
	arch    string
	binary  []byte
	created time.Time
}

// makeArchive returns the image as a Docker archive, and the image's ID.
func makeArchive(i imageInputs) (archive []byte, id string, err error) {
	tag, err := name.NewTag(i.name)
	if err != nil {
		return nil, "", err
	}
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		Architecture: i.arch, OS: "linux", Created: v1.Time{Time: i.created}, Config: i.settings(), RootFS: v1.RootFS{Type: "layers"},
	})
	if err != nil {
		return nil, "", err
	}
	// The layer that changes least often comes first.
	image, err = i.addLayer(image, tar.Header{Typeflag: tar.TypeDir, Name: dataPath[1:] + "/", Uid: nonroot, Gid: nonroot}, nil)
	if err == nil {
		image, err = i.addLayer(image, tar.Header{Typeflag: tar.TypeReg, Name: binaryPath[1:]}, i.binary)
	}
	if err != nil {
		return nil, "", err
	}
	var out bytes.Buffer
	digest, err := image.ConfigName()
	if err == nil {
		err = tarball.Write(tag, image, &out)
	}
	return out.Bytes(), digest.String(), err
}

// addLayer adds a layer with one file or directory.
func (i imageInputs) addLayer(image v1.Image, header tar.Header, content []byte) (v1.Image, error) {
	header.Size, header.Mode, header.ModTime, header.Format = int64(len(content)), 0o755, i.created, tar.FormatUSTAR
	var packed bytes.Buffer
	w := tar.NewWriter(&packed)
	err := w.WriteHeader(&header)
	if err == nil {
		_, err = w.Write(content)
	}
	if err := errors.Join(err, w.Close()); err != nil {
		return nil, fmt.Errorf("pack %s: %w", header.Name, err)
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(packed.Bytes())), nil },
		tarball.WithCompressedCaching)
	if err != nil {
		return nil, err
	}
	return mutate.Append(image, mutate.Addendum{Layer: layer, History: v1.History{Created: v1.Time{Time: i.created}, CreatedBy: "/" + header.Name}})
}

// The settings in this file must match deploy/Dockerfile.
const (
	binaryPath = "/holdfast"
	dataPath   = "/data"
	nonroot    = 65532 // user and group
)

func (i imageInputs) settings() v1.Config {
	s := v1.Config{
		User:       "65532:65532",
		Entrypoint: []string{binaryPath},
		WorkingDir: "/",
		// Listen on all interfaces of the container. On a non-loopback address, the admin API requires a
		// token. The peer listeners start only in cluster mode.
		Env: []string{
			"HOLDFAST_DATA=" + dataPath,
			"HOLDFAST_HTTP=0.0.0.0:8080",
			"HOLDFAST_ADMIN=0.0.0.0:8081",
			"HOLDFAST_PEER_ADDR=0.0.0.0:7000",
			"HOLDFAST_GOSSIP=0.0.0.0:7946",
		},
		ExposedPorts: map[string]struct{}{"8080/tcp": {}, "8081/tcp": {}, "7000/tcp": {}, "7946/tcp": {}, "7946/udp": {}},
		Volumes:      map[string]struct{}{dataPath: {}},
		Labels: map[string]string{
			"org.opencontainers.image.title":       "holdfast",
			"org.opencontainers.image.description": "Self-hosted, clustered runtime for durable objects",
			"org.opencontainers.image.licenses":    "Apache-2.0",
		},
	}
	if i.version != "" {
		s.Labels["org.opencontainers.image.version"] = i.version
	}
	return s
}
