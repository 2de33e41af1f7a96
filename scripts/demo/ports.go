package main

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strconv"
	"syscall"
)

// anyPort lets the system choose a port on this machine.
const anyPort = "127.0.0.1:0"

// addresses are the listeners of a node, each as HOST:PORT.
type addresses struct{ gateway, admin, gossip, cluster, nats string }

// aloneAt returns the addresses of a node that no other node has to find.
func aloneAt(gateway, admin string) addresses {
	return addresses{gateway: gateway, admin: admin, gossip: anyPort, cluster: anyPort, nats: anyPort}
}

// addressesFrom returns the addresses of a node whose gateway has this port. The other listeners follow in steps of ten.
func (o *options) addressesFrom(port int) addresses {
	local := func(offset int) string { return "127.0.0.1:" + strconv.Itoa(port+offset) }
	gateway := net.JoinHostPort(o.address, strconv.Itoa(port))
	return addresses{gateway: gateway, admin: local(10), gossip: local(20), cluster: local(30), nats: local(40)}
}

// defaultPort is the gateway's port. The admin pages get the tenth port after it.
const defaultPort = 8080

// ports returns the addresses of the gateway and the admin pages. If a default port is in use, both
// have port 0.
func (o *options) ports() (gateway, admin string, err error) {
	at := o.addressesFrom(cmp.Or(o.port, defaultPort))
	err = checkFree(at.gateway, at.admin)
	if o.mayUseOtherPorts(err) {
		return net.JoinHostPort(o.address, "0"), anyPort, nil
	}
	return at.gateway, at.admin, err
}

// clusterPorts returns the addresses of each node of the cluster. If a default port is in use, all ports move up in steps of 100.
// The system doesn't choose them, because it could give the port of a killed node to another program.
func (o *options) clusterPorts() (all []addresses, err error) {
	const attempts, step = 20, 100
	for i := range attempts {
		all, err = o.clusterPortsFrom(cmp.Or(o.port, defaultPort) + i*step)
		if !o.mayUseOtherPorts(err) {
			break
		}
	}
	return all, err
}

// clusterPortsFrom returns the addresses of all nodes, giving their gateways consecutive ports starting at port. It fails if any
// of the addresses is in use.
func (o *options) clusterPortsFrom(port int) (all []addresses, err error) {
	for i := range regions {
		at := o.addressesFrom(port + i)
		if err := checkFree(at.gateway, at.admin, at.gossip, at.cluster, at.nats); err != nil {
			return nil, err
		}
		all = append(all, at)
	}
	return all, nil
}

// mayUseOtherPorts reports whether err is about a port in use that the user didn't choose.
func (o *options) mayUseOtherPorts(err error) bool {
	return o.port == 0 && errors.Is(err, syscall.EADDRINUSE)
}

// checkFree returns an error if a node couldn't listen on one of the TCP addresses.
func checkFree(addrs ...string) error {
	for _, addr := range addrs {
		listener, err := net.Listen("tcp", addr)
		if err != nil {
			return fmt.Errorf("%w: choose another with make run PORT=N", err)
		}
		listener.Close()
	}
	return nil
}
