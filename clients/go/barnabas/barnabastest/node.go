// Package barnabastest starts a real Barnabas node for tests.
//
// It runs the barnabas command from node_modules/.bin of the current directory or one of its parents, or from PATH.
package barnabastest

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas.example/client/barnabas"
)

const (
	startTimeout = 2 * time.Minute
	stopTimeout  = 15 * time.Second
)

// Node is a node with all roles, on free loopback ports and with a temporary data directory.
type Node struct {
	// Address is the host:port of its gateway.
	Address string

	config    []string
	directory string
	process   *exec.Cmd
	stdin     io.Closer
}

// Start starts a node that ends with the test. Each config entry has the form "key=value".
func Start(t testing.TB, config ...string) *Node {
	t.Helper()
	node, err := New(config...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(node.Close)
	return node
}

// New starts a node for use in TestMain. It ends with Close, or with the process.
func New(config ...string) (*Node, error) {
	directory, err := os.MkdirTemp("", "barnabas-")
	if err != nil {
		return nil, err
	}
	node := &Node{Address: "127.0.0.1:0", config: config, directory: directory}
	if err := node.Restart(); err != nil {
		node.Close()
		return nil, err
	}
	return node, nil
}

// Client returns a client of the node that is closed with the test.
func (n *Node) Client(t testing.TB, options ...barnabas.Option) *barnabas.Client {
	t.Helper()
	client, err := barnabas.Connect(n.Address, options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := client.Close(); err != nil {
			t.Error(err)
		}
	})
	return client
}

// Restart stops the node if it is running, and starts it with the same address and data.
func (n *Node) Restart() error {
	n.Stop()
	command, err := findCommand()
	if err != nil {
		return err
	}
	log, err := os.OpenFile(filepath.Join(n.directory, "log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	process := exec.Command(command, n.arguments()...)
	process.Env = slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "BARNABAS_") })
	process.Stderr = log
	stdin, err := process.StdinPipe()
	if err != nil {
		return err
	}
	stdout, err := process.StdoutPipe()
	if err != nil {
		return err
	}
	if err := process.Start(); err != nil {
		return err
	}
	n.process, n.stdin = process, stdin
	defer time.AfterFunc(startTimeout, func() { _ = process.Process.Kill() }).Stop()
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		var ready struct{ Bootstrap string }
		if json.Unmarshal(lines.Bytes(), &ready) == nil && ready.Bootstrap != "" {
			n.Address = ready.Bootstrap
			return nil
		}
	}
	n.Stop()
	return fmt.Errorf("barnabastest: the node did not start:\n%s", n.Log())
}

func (n *Node) arguments() []string {
	_, port, _ := net.SplitHostPort(n.Address)
	arguments := []string{
		"start", "--json", "--stop-with-stdin", "--log-level", "warn", "--http-port", "0",
		"--data-dir", filepath.Join(n.directory, "data"),
	}
	ports := map[string][]string{
		"gateway.listeners": {"--port", port}, "listeners": {"--broker-port", "0"}, "controller.listeners": {"--controller-port", "0"},
	}
	for _, entry := range n.config {
		key, _, _ := strings.Cut(entry, "=")
		delete(ports, key)
		arguments = append(arguments, "--set", entry)
	}
	for _, flag := range ports {
		arguments = append(arguments, flag...)
	}
	return arguments
}

// Log returns the node's warnings and errors so far.
func (n *Node) Log() string {
	data, _ := os.ReadFile(filepath.Join(n.directory, "log"))
	return string(data)
}

// Stop stops the node gracefully and keeps its data.
func (n *Node) Stop() {
	if process := n.process; process != nil {
		n.process = nil
		defer time.AfterFunc(stopTimeout, func() { _ = process.Process.Kill() }).Stop()
		_ = n.stdin.Close()
		_ = process.Wait()
	}
}

// Close stops the node and deletes its data.
func (n *Node) Close() {
	n.Stop()
	_ = os.RemoveAll(n.directory)
}

func findCommand() (string, error) {
	directory, _ := os.Getwd()
	for previous := ""; directory != previous; previous, directory = directory, filepath.Dir(directory) {
		if found, err := exec.LookPath(filepath.Join(directory, "node_modules", ".bin", "barnabas")); err == nil {
			return found, nil
		}
	}
	if found, err := exec.LookPath("barnabas"); err == nil {
		return found, nil
	}
	return "", errors.New("barnabastest: cannot find the barnabas command; add a clone's bin/ to PATH, or install it with npm")
}
