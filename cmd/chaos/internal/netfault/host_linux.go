package netfault

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const (
	tunDevice = "/dev/net/tun"
	tunName   = "wire0"
	tunMTU    = 60_000 // large, to reduce the number of packets to forward
	prefix    = 24     // length of the subnet prefix
)

// Host is a Linux network namespace that is connected to a Network.
type Host struct {
	Address   netip.Addr
	namespace *os.File
}

// JoinSelf connects this process's namespace to the network. The process must have been started by
// Isolate.
func (n *Network) JoinSelf(address netip.Addr) error {
	device, err := openDevice(address)
	if err != nil {
		return err
	}
	n.join(address, device)
	return nil
}

// Join creates a host in a new network namespace.
func (n *Network) Join(address netip.Addr) (*Host, error) {
	host := &Host{Address: address}
	made := make(chan error)
	go func() {
		// Never unlock the thread: it enters the new namespace, so it must exit with this goroutine.
		runtime.LockOSThread()
		made <- func() error {
			if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
				return fmt.Errorf("create a network namespace: %w", err)
			}
			device, err := openDevice(address)
			if err != nil {
				return err
			}
			n.join(address, device)
			host.namespace, err = os.Open("/proc/thread-self/ns/net")
			return err
		}()
	}()
	return host, <-made
}

// Start starts a command on the host.
func (h *Host) Start(cmd *exec.Cmd) error {
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, as in Join
		if err := unix.Setns(int(h.namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			started <- fmt.Errorf("enter a network namespace: %w", err)
			return
		}
		started <- cmd.Start()
	}()
	return <-started
}

// Close releases the namespace. Running commands are not affected.
func (h *Host) Close() error { return h.namespace.Close() }

// openDevice creates a TUN device in the calling thread's namespace.
func openDevice(address netip.Addr) (*os.File, error) {
	fd, err := unix.Open(tunDevice, unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", tunDevice, err)
	}
	request, err := unix.NewIfreq(tunName)
	if err == nil {
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	}
	if err == nil {
		err = errors.Join(unix.SetNonblock(fd, true), configure(address))
	}
	if err != nil {
		unix.Close(fd) //nolint:errcheck // err is more useful
		return nil, fmt.Errorf("create a TUN device: %w", err)
	}
	return os.NewFile(uintptr(fd), tunDevice), nil
}

func configure(address netip.Addr) error {
	loopback, err := netlink.LinkByName("lo")
	if err != nil {
		return err
	}
	link, err := netlink.LinkByName(tunName)
	if err != nil {
		return err
	}
	network := &net.IPNet{IP: address.AsSlice(), Mask: net.CIDRMask(prefix, address.BitLen())}
	return errors.Join(
		netlink.LinkSetUp(loopback),
		netlink.LinkSetMTU(link, tunMTU),
		netlink.AddrAdd(link, &netlink.Addr{IPNet: network}),
		netlink.LinkSetUp(link),
	)
}
