// Replaces the file cluster.go of etcd's integration tests. That one runs etcd inside the test. This
// one starts processes with etcd's flags, so the same tests run on Quorate and on etcd. The tests
// dictate the names. SERVER_POOL is the socket of server-pool.ts. FIRST_PORT is the first
// of the ports that the test may use.

package integration

import (
	"context"
	"fmt"
	"math/rand"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/testutil"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	epb "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	lockpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

const (
	RequestWaitTimeout = 5 * time.Second
	// Quorate's defaults. Tests sleep for multiples of these two.
	tickDuration  = 50 * time.Millisecond
	electionTicks = 6
	// The longest wait for a server.
	patience = time.Minute
)

var (
	TestTLSInfo          = certificate("../fixtures", "server")
	testTLSInfoIP        = certificate("../fixtures", "server-ip")
	testTLSInfoExpired   = certificate("fixtures-expired", "server")
	testTLSInfoExpiredIP = certificate("fixtures-expired", "server-ip")
	defaultTokenJWT      = fmt.Sprintf("jwt,pub-key=%s,priv-key=%s,sign-method=RS256,ttl=2s",
		TestTLSInfo.CertFile, TestTLSInfo.KeyFile)
)

func certificate(folder, name string) transport.TLSInfo {
	return transport.TLSInfo{
		CertFile:       MustAbsPath(folder + "/" + name + ".crt"),
		KeyFile:        MustAbsPath(folder + "/" + name + ".key.insecure"),
		TrustedCAFile:  MustAbsPath(folder + "/ca.crt"),
		ClientCertAuth: true,
	}
}

// ClusterConfig is what a test asks for.
type ClusterConfig struct {
	Size                                               int
	ClientTLS                                          *transport.TLSInfo
	AuthToken                                          string
	AuthTokenTTL, MaxTxnOps, MaxRequestBytes           uint
	QuotaBackendBytes                                  int64
	SnapshotCount                                      uint64
	WatchProgressNotifyInterval, GRPCKeepAliveMinTime  time.Duration
	ClientMaxCallSendMsgSize, ClientMaxCallRecvMsgSize int
	UseBridge, SkipCreatingClient                      bool

	// These have no effect.
	PeerTLS                                       *transport.TLSInfo
	SnapshotCatchUpEntries                        uint64
	UseGRPC, UseIP                                bool
	EnableLeaseCheckpoint, LeaseCheckpointPersist bool
	LeaseCheckpointInterval, CorruptCheckTime     time.Duration
}

type grpcAPI struct {
	Cluster     pb.ClusterClient
	KV          pb.KVClient
	Lease       pb.LeaseClient
	Watch       pb.WatchClient
	Maintenance pb.MaintenanceClient
	Auth        pb.AuthClient
	Lock        lockpb.LockClient
	Election    epb.ElectionClient
}

type cluster struct {
	cfg     *ClusterConfig
	Members []*member
	added   int
}

func NewClusterByConfig(t testutil.TB, cfg *ClusterConfig) *cluster {
	c := &cluster{cfg: cfg}
	for len(c.Members) < cfg.Size {
		c.add(t)
	}
	for _, m := range c.Members {
		m.initialCluster = c.Members
	}
	return c
}

func (c *cluster) add(t testutil.TB) *member {
	m := newMember(t, c.cfg, fmt.Sprint("m", c.added))
	c.added++
	c.Members = append(c.Members, m)
	return m
}

func (c *cluster) Launch(t testutil.TB) {
	for _, m := range c.Members {
		m.start()
	}
	for _, m := range c.Members {
		must(m.awaitStart())
	}
	c.WaitLeader(t)
}

func (c *cluster) WaitLeader(t testutil.TB) int { return c.waitLeader(t, c.Members) }

// Waits until all of these members that run follow one of them.
func (c *cluster) waitLeader(_ testutil.TB, members []*member) (leader int) {
	until("a leader", func() bool {
		leader = -1
		followed := map[uint64]bool{}
		for i, m := range members {
			if !m.isRunning() {
				continue
			}
			status := m.status()
			if status == nil {
				return false
			}
			followed[status.Leader] = true
			if status.Leader == status.Header.MemberId {
				leader = i
			}
		}
		return leader >= 0 && len(followed) == 1
	})
	return leader
}

// ClusterV3 is a cluster with a client for each member.
type ClusterV3 struct {
	*cluster
	clients []*clientv3.Client
	others  []*clientv3.Client
}

func NewClusterV3(t testutil.TB, cfg *ClusterConfig) *ClusterV3 {
	c := &ClusterV3{cluster: NewClusterByConfig(t, cfg)}
	c.Launch(t)
	for i := 0; i < cfg.Size && !cfg.SkipCreatingClient; i++ {
		client, err := c.NewClientV3(i)
		must(err)
		c.clients = append(c.clients, client)
	}
	return c
}

func (c *ClusterV3) Terminate(t testutil.TB) {
	for _, client := range append(c.others, c.clients...) {
		if client != nil {
			client.Close()
		}
	}
	var stops sync.WaitGroup
	for _, m := range c.Members {
		stops.Add(1)
		go func(m *member) {
			defer stops.Done()
			m.release()
		}(m)
	}
	stops.Wait()
}

func (c *ClusterV3) Client(i int) *clientv3.Client { return c.clients[i] }
func (c *ClusterV3) RandClient() *clientv3.Client  { return c.clients[rand.Intn(len(c.clients))] }
func (c *ClusterV3) TakeClient(i int)              { c.clients[i] = nil }

func (c *ClusterV3) NewClientV3(i int) (*clientv3.Client, error) {
	return NewClientV3(c.Members[i])
}

func (c *ClusterV3) ClusterClient() (*clientv3.Client, error) {
	client, err := NewClientV3(c.Members[0], c.Members[1:]...)
	c.others = append(c.others, client)
	return client, err
}

// MustNewMember prepares the server for a member that the test has added.
func (c *ClusterV3) MustNewMember(t testutil.TB, added *clientv3.MemberAddResponse) *member {
	m := c.add(t)
	m.initialCluster, m.joins = c.Members, true
	if added != nil {
		m.movePeerURL(added.Member.PeerURLs[0])
	}
	return m
}

func (c *ClusterV3) AddMember(t testutil.TB) { c.join(t, c.Client(0).MemberAdd) }

func (c *ClusterV3) AddAndLaunchLearnerMember(t testutil.TB) {
	c.join(t, c.Client(0).MemberAddAsLearner)
}

func (c *ClusterV3) join(
	t testutil.TB, add func(context.Context, []string) (*clientv3.MemberAddResponse, error),
) {
	m := c.MustNewMember(t, nil)
	_, err := add(context.Background(), m.PeerURLs.StringSlice())
	must(err)
	must(m.Launch())
	c.WaitLeader(t)
}

func (c *ClusterV3) RemoveMember(t testutil.TB, id uint64) {
	var left []*member
	for _, m := range c.Members {
		if uint64(m.ID()) != id {
			left = append(left, m)
			continue
		}
		defer m.Terminate(t)
	}
	client, err := NewClientV3(left[0])
	must(err)
	defer client.Close()
	_, err = client.MemberRemove(context.Background(), id)
	must(err)
	c.Members = left
}

func (c *ClusterV3) GetLearnerMembers() (learners []*pb.Member, err error) {
	list, err := c.Client(0).MemberList(context.Background())
	if err != nil {
		return nil, err
	}
	for _, m := range list.Members {
		if m.IsLearner {
			learners = append(learners, m)
		}
	}
	return learners, nil
}

func MakeSingleNodeClients(_ testutil.TB, c *ClusterV3, made *[]*clientv3.Client) func() *clientv3.Client {
	return clientMaker(c.Members[:1], made)
}

func MakeMultiNodeClients(_ testutil.TB, c *ClusterV3, made *[]*clientv3.Client) func() *clientv3.Client {
	return clientMaker(c.Members, made)
}

func clientMaker(members []*member, made *[]*clientv3.Client) func() *clientv3.Client {
	var mutex sync.Mutex
	return func() *clientv3.Client {
		client, err := NewClientV3(members[rand.Intn(len(members))])
		must(err)
		mutex.Lock()
		defer mutex.Unlock()
		*made = append(*made, client)
		return client
	}
}

func CloseClients(_ testutil.TB, clients []*clientv3.Client) {
	for _, client := range clients {
		must(client.Close())
	}
}

func WaitClientV3(_ testutil.TB, kv clientv3.KV) {
	until("a read", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), RequestWaitTimeout)
		defer cancel()
		_, err := kv.Get(ctx, "/")
		return err == nil
	})
}

// Each test has a process of its own, so a panic fails only this test.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// Nothing announces the state of another process.
func until(what string, holds func() bool) {
	for end := time.Now().Add(patience); !holds(); time.Sleep(tickDuration) {
		if time.Now().After(end) {
			panic("waited in vain for " + what)
		}
	}
}
