// A server of the cluster in cluster.go, as a process of server-pool.ts.

package integration

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/testutil"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/config"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3rpc"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

type member struct {
	config.ServerConfig
	ClientTLSInfo *transport.TLSInfo
	DialOptions   []grpc.DialOption
	// Tests use this for the server inside a member.
	s *member

	cfg            *ClusterConfig
	initialCluster []*member
	joins          bool
	id             types.ID
	// The server listens on these. With a bridge, grpcURL leads there first.
	peerAddress, clientAddress string
	grpcURL                    string
	bridge                     *bridge
	pool                       *net.UnixConn
	pid                        int
	ended                      chan struct{}

	// Other servers connect to this, so that a test can cut them off.
	peerListener net.Listener
	accepting    sync.WaitGroup
	mutex        sync.Mutex
	cutOff       map[*member]bool
	peers        map[net.Conn]bool
}

func newMember(t testutil.TB, cfg *ClusterConfig, name string) *member {
	m := &member{cfg: cfg, ClientTLSInfo: cfg.ClientTLS}
	m.s, m.Name, m.DataDir = m, name, filepath.Join(t.TempDir(), name)
	m.TickMs, m.ElectionTicks = uint(tickDuration.Milliseconds()), electionTicks
	m.QuotaBackendBytes = cfg.QuotaBackendBytes
	m.cutOff, m.peers = map[*member]bool{}, map[net.Conn]bool{}
	m.peerAddress, m.clientAddress = freeAddress(), freeAddress()
	m.movePeerURL("http://" + freeAddress())
	m.grpcURL = m.URL()
	if cfg.UseBridge {
		m.grpcURL = strings.Replace(m.URL(), m.clientAddress, freeAddress(), 1)
	}
	return m
}

var portsTried atomic.Int32

func freeAddress() string {
	first, err := strconv.Atoi(os.Getenv("FIRST_PORT"))
	must(err)
	for {
		address := fmt.Sprint("127.0.0.1:", first+int(portsTried.Add(1)))
		if listener, err := net.Listen("tcp", address); err == nil {
			listener.Close()
			return address
		}
	}
}

func (m *member) movePeerURL(url string) { m.PeerURLs = types.MustNewURLs([]string{url}) }

func (m *member) URL() string {
	if m.cfg.ClientTLS != nil {
		return "https://" + m.clientAddress
	}
	return "http://" + m.clientAddress
}

func (m *member) flags() (words []string) {
	var peers []string
	for _, peer := range m.initialCluster {
		peers = append(peers, peer.Name+"="+peer.PeerURLs.String())
	}
	progress := m.cfg.WatchProgressNotifyInterval
	if progress == 0 {
		// Some tests change this variable.
		progress = v3rpc.GetProgressReportInterval().Truncate(time.Second)
	}
	flags := map[string]any{
		"name": m.Name, "data-dir": m.DataDir, "log-level": "warn",
		"listen-client-urls": m.URL(), "advertise-client-urls": m.URL(),
		"listen-peer-urls":            "http://" + m.peerAddress,
		"initial-advertise-peer-urls": m.PeerURLs,
		"initial-cluster":             strings.Join(peers, ","),
		"heartbeat-interval":          m.TickMs,
		"election-timeout":            m.ElectionTimeout().Milliseconds(),
		"quota-backend-bytes":         m.QuotaBackendBytes,
		"max-txn-ops":                 m.cfg.MaxTxnOps,
		"max-request-bytes":           m.cfg.MaxRequestBytes,
		"snapshot-count":              m.cfg.SnapshotCount,
		"auth-token":                  m.cfg.AuthToken,
		"auth-token-ttl":              m.cfg.AuthTokenTTL,
		"bcrypt-cost":                 4,
		"grpc-keepalive-min-time":     m.cfg.GRPCKeepAliveMinTime,

		"experimental-watch-progress-notify-interval": progress,
	}
	if m.joins {
		flags["initial-cluster-state"] = "existing"
	}
	if tls := m.cfg.ClientTLS; tls != nil {
		flags["cert-file"], flags["key-file"] = tls.CertFile, tls.KeyFile
		flags["trusted-ca-file"], flags["client-cert-auth"] = tls.TrustedCAFile, tls.ClientCertAuth
	}
	for name, value := range flags {
		if text := fmt.Sprint(value); text != "" && text != "0" && text != "0s" {
			words = append(words, "--"+name+"="+text)
		}
	}
	return words
}

// Launch starts the process, and waits until it listens.
func (m *member) Launch() error {
	m.start()
	return m.awaitStart()
}

func (m *member) start() {
	pool, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: os.Getenv("SERVER_POOL")})
	must(err)
	must(json.NewEncoder(pool).Encode(m.flags()))
	answer := bufio.NewReader(pool)
	_, err = fmt.Fscanln(answer, &m.pid)
	must(err)
	ended := make(chan struct{})
	m.pool, m.ended = pool, ended
	go func() {
		pass(os.Stderr, answer)
		pool.Close()
		close(ended)
	}()
	listener, err := net.Listen("tcp", m.PeerURLs[0].Host)
	must(err)
	m.peerListener = listener
	m.accepting.Add(1)
	go m.acceptPeers(listener)
}

func (m *member) awaitStart() error {
	until(m.Name+" to listen", func() bool {
		connection, err := m.Dial()
		if err == nil {
			connection.Close()
		}
		return err == nil || !m.isRunning()
	})
	if !m.isRunning() {
		return fmt.Errorf("%s has ended", m.Name)
	}
	if m.cfg.UseBridge {
		listener, err := net.Listen("tcp", m.grpcURL[strings.LastIndex(m.grpcURL, "/")+1:])
		must(err)
		m.bridge, err = newBridge(m, listener)
		must(err)
	}
	return nil
}

// Stop kills the process.
func (m *member) Stop(testutil.TB) { m.end(func() { m.pool.CloseWrite() }) }

// Stops the server after a test. Its process can then run another one.
func (m *member) release() { m.end(func() { fmt.Fprintln(m.pool, "stop") }) }

func (m *member) end(ask func()) {
	if m.pool == nil {
		return
	}
	m.peerListener.Close()
	if m.bridge != nil {
		m.bridge.Close()
	}
	ask()
	<-m.ended
	m.accepting.Wait()
	m.pool = nil
}

func (m *member) isRunning() bool {
	select {
	case <-m.ended:
		return false
	default:
		return m.pool != nil
	}
}

func (m *member) Restart(testutil.TB) error   { return m.Launch() }
func (m *member) Terminate(t testutil.TB)     { m.Stop(t) }
func (m *member) StopNotify() <-chan struct{} { return m.ended }
func (m *member) GRPCURL() string             { return m.grpcURL }
func (m *member) Bridge() *bridge             { return m.bridge }
func (m *member) Dial() (net.Conn, error)     { return net.Dial("tcp", m.clientAddress) }
func (m *member) WaitStarted(t testutil.TB)   { m.WaitOK(t) }

func (m *member) WaitOK(testutil.TB) {
	// Unlike Status, this page needs no login.
	until("a leader of "+m.Name, func() bool {
		page, _ := m.get("/readyz")
		return page == "ok\n"
	})
}

func (m *member) ReadyNotify() <-chan struct{} {
	m.WaitOK(nil)
	ready := make(chan struct{})
	close(ready)
	return ready
}

func (m *member) ID() types.ID {
	until("the id of "+m.Name, func() bool { return m.id != 0 || m.status() != nil })
	return m.id
}

// NewClientV3 connects to these members.
func NewClientV3(m *member, others ...*member) (*clientv3.Client, error) {
	endpoints := []string{m.grpcURL}
	for _, other := range others {
		endpoints = append(endpoints, other.grpcURL)
	}
	return m.connect(endpoints, m.ClientTLSInfo, append(m.DialOptions, grpc.WithBlock())...)
}

func (m *member) connect(
	endpoints []string, tls *transport.TLSInfo, options ...grpc.DialOption,
) (client *clientv3.Client, err error) {
	cfg := clientv3.Config{
		Endpoints: endpoints, DialTimeout: RequestWaitTimeout, DialOptions: options,
		MaxCallSendMsgSize: m.cfg.ClientMaxCallSendMsgSize,
		MaxCallRecvMsgSize: m.cfg.ClientMaxCallRecvMsgSize,
	}
	if tls != nil {
		cfg.TLS, err = tls.ClientConfig()
		must(err)
	}
	return newClientV3(cfg, zap.NewNop())
}

// Makes one call that passes by the bridge.
func ask[T any](m *member, call func(context.Context, pb.MaintenanceClient) (T, error)) (T, error) {
	client, err := m.connect([]string{m.URL()}, m.cfg.ClientTLS)
	must(err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), RequestWaitTimeout)
	defer cancel()
	return call(ctx, toGRPC(client).Maintenance)
}

// It is nil if the server does not answer.
func (m *member) status() *pb.StatusResponse {
	status, err := ask(m, func(ctx context.Context, c pb.MaintenanceClient) (*pb.StatusResponse, error) {
		return c.Status(ctx, &pb.StatusRequest{})
	})
	if err == nil {
		m.id = types.ID(status.Header.MemberId)
	}
	return status
}

func (m *member) Alarm(_ context.Context, request *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	return ask(m, func(ctx context.Context, c pb.MaintenanceClient) (*pb.AlarmResponse, error) {
		return c.Alarm(ctx, request)
	})
}

func (m *member) get(path string) (string, error) {
	request, _ := http.NewRequest("GET", m.URL()+path, nil)
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	return string(page), err
}

// Metric returns the first value with this name and these labels.
func (m *member) Metric(name string, labels ...string) (string, error) {
	page, err := m.get("/metrics")
	for _, line := range regexp.MustCompile(`(?m)^`+name+`(.*) (\S+)$`).FindAllStringSubmatch(page, -1) {
		matches := true
		for _, label := range labels {
			matches = matches && strings.Contains(line[1], label)
		}
		if matches {
			return line[2], nil
		}
	}
	return "", err
}

func (m *member) InjectPartition(_ testutil.TB, others ...*member) { m.separate(others, true) }

// Pause cuts the member off from all others.
func (m *member) Pause()  { m.separate(m.initialCluster, true) }
func (m *member) Resume() { m.separate(m.initialCluster, false) }

func (m *member) separate(others []*member, isCut bool) {
	for _, other := range others {
		m.refuse(other, isCut)
		other.refuse(m, isCut)
	}
}

func (m *member) refuse(other *member, isCut bool) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.cutOff[other] = isCut
	for connection := range m.peers {
		if isCut && other.hasOpened(connection) {
			connection.Close()
		}
	}
}

func (m *member) acceptPeers(listener net.Listener) {
	defer m.accepting.Done()
	for {
		connection, err := listener.Accept()
		if err != nil {
			return
		}
		m.mutex.Lock()
		m.peers[connection] = true
		for other, isCut := range m.cutOff {
			if isCut && other.hasOpened(connection) {
				connection.Close()
			}
		}
		m.mutex.Unlock()
		go m.forward(connection)
	}
}

func (m *member) forward(peer net.Conn) {
	if own, err := net.Dial("tcp", m.peerAddress); err == nil {
		go func() {
			pass(own, peer)
			own.Close()
		}()
		pass(peer, own)
		own.Close()
	}
	peer.Close()
	m.mutex.Lock()
	defer m.mutex.Unlock()
	delete(m.peers, peer)
}

// Between sockets, io.Copy uses pipes. The tests would see the goroutine that closes them as a leak.
func pass(to io.Writer, from io.Reader) { io.Copy(struct{ io.Writer }{to}, struct{ io.Reader }{from}) }

// Whether the process has the other end of this connection. Linux tells the inode of that socket.
func (m *member) hasOpened(connection net.Conn) bool {
	if !m.isRunning() {
		return false
	}
	from, to := connection.RemoteAddr().(*net.TCPAddr), connection.LocalAddr().(*net.TCPAddr)
	table, err := os.ReadFile("/proc/net/tcp")
	must(err)
	pattern := fmt.Sprintf(`:%04X \w+:%04X(?: +\S+){6} +(\d+)`, from.Port, to.Port)
	row := regexp.MustCompile(pattern).FindSubmatch(table)
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", m.pid))
	for _, file := range files {
		if target, _ := os.Readlink(file); row != nil && target == "socket:["+string(row[1])+"]" {
			return true
		}
	}
	return false
}
