# Quorate's targets. Every target first does what is missing (dependencies, build), so a fresh clone
# needs no preparation; `make` alone lists them. `make check` only reads, `make fix` rewrites.

SHELL := /bin/sh
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

BIN := node_modules/.bin
NODE_TS := node --import tsx
# Seven times as fast as typescript 6, which stays for the tools that need its API.
TSC := node node_modules/typescript-native/bin/tsc

# Options of run-server. HOST, SECRET and LEADER are taken from the command line alone: some shells
# export one. SECRET names a file; without it the server is open to whoever reaches its port, and says so.
HOST := 0.0.0.0
SECRET :=
LEADER :=
PORT ?= 5555
SERVER_ID ?= server1
DATA ?= data/$(SERVER_ID)
# Options of cluster (servers), test (part of a path) and test, sim, mutants (processes at once).
N ?= 3
ONLY ?=
JOBS ?=

comma := ,
# $(call quote,TEXT): TEXT as one word of the shell.
quote = '$(subst ','\'',$(1))'
# $(call quote_each,WORDS): each word quoted.
quote_each = $(foreach word,$(1),$(call quote,$(word)))
# $(call flag,--name,VALUE): the flag, if VALUE is not empty.
flag = $(if $(strip $(2)),$(1) $(call quote,$(strip $(2))))

server_flags = \
  $(call flag,--mode,$(MODE)) \
  $(call flag,--id,$(SERVER_ID)) \
  $(call flag,--listen,$(if $(findstring :,$(HOST)),[$(HOST:[%]=%)],$(HOST)):$(PORT)) \
  $(call flag,--advertise,$(ADVERTISE)) \
  $(call flag,--peers,$(PEERS)) \
  $(if $(strip $(SECRET)),$(call flag,--secret-file,$(SECRET)),--open) \
  $(call flag,--data,$(DATA)) \
  $(call flag,--cluster,$(CLUSTER)) \
  $(call flag,--zone,$(ZONE)) \
  $(call flag,--expect,$(EXPECT)) \
  $(if $(filter 1 true yes on,$(LEADER)),--leader) \
  $(call flag,--metrics-listen,$(METRICS)) \
  $(if $(filter 0 false no off,$(MDNS)),--no-mdns) \
  $(call flag,--election-timeout-min,$(ELECTION_TIMEOUT_MIN)) \
  $(call flag,--election-timeout-max,$(ELECTION_TIMEOUT_MAX)) \
  $(call flag,--heartbeat-interval,$(HEARTBEAT_INTERVAL)) \
  $(call flag,--max-missed-heartbeats,$(MAX_MISSED_HEARTBEATS)) \
  $(call flag,--log-level,$(LOG_LEVEL))

# $(call prepare,TARGET): makes TARGET, one make at a time, so that servers started together on a
# fresh clone do not install and build over each other. Where flock is missing, a directory is the
# lock; one left by a killed make is to be removed by hand, and the message says so.
define prepare
@command -v node >/dev/null 2>&1 || \
  { echo "Quorate needs Node.js 20.17 or newer: no 'node' found on the PATH" >&2; exit 1; }; \
node -e 'var v = process.versions.node.split("."); process.exit(v[0] > 20 || (v[0] == 20 && v[1] >= 17) ? 0 : 1)' || \
  { echo "Quorate needs Node.js 20.17 or newer: this is $$(node --version)" >&2; exit 1; }; \
if command -v flock >/dev/null 2>&1; then \
  flock -o -n -E 75 .make.lock $(MAKE) -s $(1); code=$$?; \
  if [ $$code -eq 75 ]; then \
    echo "another make installs or builds here: waiting for it"; \
    flock -o .make.lock $(MAKE) -s $(1); code=$$?; \
  fi; \
else \
  until mkdir .make.lock.d 2>/dev/null; do \
    [ "$$told" ] || echo "waiting for another make (none runs? then: rmdir .make.lock.d)"; \
    told=1; sleep 1; \
  done; \
  trap 'rmdir .make.lock.d' EXIT; trap 'exit 130' INT TERM; \
  $(MAKE) -s $(1); code=$$?; \
fi; \
exit $$code
endef

.NOTPARALLEL:
.PHONY: help install install-dev build check check-code check-types check-pure check-lint \
  check-layers check-dead check-docs check-package soak fix docs test sim fuzz mutants sim-mutants model run-server cluster kill-leader \
  failover-test stale-read-demo recording demo compose-test bench bench-compare bench-scaling bench-profile \
  bench-deps etcd-deps zookeeper-deps compat compat-deps compat-failover monitoring-deps console-deps screenshots bench-sessions bench-floods bench-console clean lab lab-deps keep-release deb executable check-kubernetes

help: ## List the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-14s %s\n", $$1, $$2 }' Makefile
	@echo
	@echo "  make run-server SERVER_ID=server2 PORT=5556 PEERS=localhost:5555"
	@echo "  more options: HOST ADVERTISE SECRET=FILE DATA CLUSTER ZONE EXPECT LEADER=1 MDNS=0 METRICS MODE"
	@echo "  LOG_LEVEL ELECTION_TIMEOUT_MIN ELECTION_TIMEOUT_MAX HEARTBEAT_INTERVAL MAX_MISSED_HEARTBEATS"

node_modules/.package-lock.json: package-lock.json
	@command -v npm >/dev/null 2>&1 || \
	  { echo "Quorate is installed by npm: no 'npm' found on the PATH" >&2; exit 1; }
	@echo "installing dependencies (npm ci)"
	@npm ci --ignore-scripts --no-progress --loglevel=error || { \
	  echo "npm ci failed: trying once more" >&2; \
	  npm ci --ignore-scripts --no-progress --loglevel=error; }
	@touch $@

# Folders are prerequisites too: their time changes when a file is removed.
dist/.built: node_modules/.package-lock.json tsconfig.json bin/build.js bin/real-timers.js $(shell find src)
	@echo "building"
	@node bin/build.js

install: build ## Install the dependencies and build: all that a server needs

install-dev: ## Install the dependencies, including those for development
	$(call prepare,node_modules/.package-lock.json)

build: ## Compile src to dist, if anything changed
	$(call prepare,dist/.built)

check: check-code test ## Run all checks and tests; this changes no file

check-code: check-types check-pure check-lint check-layers check-dead check-docs

check-package: build ## Install the package on other versions of Node, and the last commit from git
	@for version in 20.17 22 24; do \
	  echo "package on Node $$version"; \
	  npx --yes --package=node@$$version -- $(NODE_TS) test/run.ts process/package || exit 1; \
	done
	@echo "package from git"; folder=$$(mktemp -d); \
	(cd "$$folder" && npm install "git+file://$(CURDIR)" && node_modules/.bin/quorate --version); \
	code=$$?; rm -rf "$$folder"; exit $$code

soak: ## Run the long suites as a whole, for hours: tests, lab, worlds, mutants, Node versions, …
	@$(MAKE) monitoring-deps console-deps
	@SOAK=1 $(MAKE) test JOBS=$(or $(JOBS),2)
	@$(MAKE) sim COUNT=5000
	@$(MAKE) mutants
	@COUNT=100000 $(NODE_TS) test/etcd/reference.test.ts
	@COUNT=100000 $(NODE_TS) test/zookeeper/reference.test.ts
	@$(MAKE) check-package
	@$(MAKE) compose-test
	@$(MAKE) compat-deps compat check-kubernetes
	@$(MAKE) deb
	@$(MAKE) executable && dist/executable/quorate --version

check-types: install-dev
	@echo "types"
	@$(TSC) -p tsconfig.json
	@$(TSC) -p docs/examples/tsconfig.json

check-pure: install-dev
	@echo "purity: the pure layer compiles without Node"
	@$(TSC) -p src/tsconfig.pure.json

check-lint: install-dev
	@echo "lint and format"
	@$(BIN)/biome ci

check-layers: install-dev
	@echo "layers: who may import whom"
	@$(BIN)/depcruise --config .dependency-cruiser.cjs src

check-dead: install-dev
	@echo "dead code"
	@$(BIN)/knip

check-docs: install-dev
	@echo "reference: every public name has a comment"
	@$(BIN)/typedoc --options docs/typedoc.json --emit none --logLevel Warn

docs: install-dev ## Generate the reference of the library from its comments: reference/index.html
	@$(BIN)/typedoc --options docs/typedoc.json --logLevel Warn
	@echo "reference/index.html"

fix: install-dev ## Format the code and apply the linter's fixes; no other target changes files
	@$(BIN)/biome check --write

test: build ## Run the tests; ONLY=raft or ONLY=raft/quorum runs some; SOAK=1 COVERAGE=1
	@$(NODE_TS) test/run.ts $(call flag,--jobs,$(JOBS)) $(if $(COVERAGE),--coverage) $(call quote_each,$(ONLY))

lab: build ## Run real servers in network namespaces, with faults; SCENARIO=storm SECONDS=600
	@exec $(NODE_TS) test/lab/run.ts $(call flag,--scenario,$(SCENARIO)) \
	  $(call flag,--seconds,$(SECONDS)) $(call flag,--seed,$(SEED)) \
	  $(call flag,--without,$(WITHOUT)) $(call flag,--count,$(COUNT))

# Where nothing can be installed, `make lab` says what is missing and skips.
lab_tools := ip tc nsenter mount mkfs.ext4 perl
lab_packages := iproute2 util-linux mount e2fsprogs perl-base
lab-deps: ## Install the tools of the lab with apt-get: iproute2, e2fsprogs, …
	@lacking=; for tool in $(lab_tools); do command -v $$tool >/dev/null || lacking="$$lacking $$tool"; done; \
	if [ -z "$$lacking" ]; then echo "the lab has all it needs"; \
	elif command -v apt-get >/dev/null && [ "$$(id -u)" = 0 ]; then \
	  apt-get install -y -q $(lab_packages) >/dev/null || \
	    { apt-get update -q >/dev/null && apt-get install -y -q $(lab_packages) >/dev/null; }; \
	else echo "the lab needs$$lacking: install $(lab_packages), or what has them" >&2; fi

sim: install-dev ## Run simulated clusters; SEED COUNT SERVERS SECONDS WITHOUT choose, e.g. COUNT=2000
	@exec $(NODE_TS) test/sim/run.ts $(call flag,--jobs,$(JOBS)) $(call flag,--seed,$(SEED)) \
	  $(call flag,--count,$(COUNT)) $(call flag,--servers,$(SERVERS)) \
	  $(call flag,--seconds,$(SECONDS)) $(call flag,--without,$(WITHOUT))

fuzz: build ## Fuzz each parser that strangers can reach for SECONDS=60; ONLY=grpc,json SEED=n
	@SECONDS=$(SECONDS) exec $(NODE_TS) test/fuzz/run.ts $(call quote_each,$(subst $(comma), ,$(ONLY)))

mutants: install-dev ## Break each rule on purpose; every mutant must be killed by its test
	@exec $(NODE_TS) test/mutants/run.ts $(call flag,--jobs,$(JOBS))

sim-mutants: install-dev ## Which mutants the simulator alone finds; ONLY=half,joint COUNT=300
	@exec $(NODE_TS) test/mutants/run.ts $(call flag,--jobs,$(JOBS)) --sim $(or $(COUNT),100) $(call quote_each,$(subst $(comma), ,$(ONLY)))

model: install-dev ## Model-check the Raft core; STATES=n SECONDS=n limit each run
	@STATES=$(STATES) SECONDS=$(SECONDS) exec $(NODE_TS) --import ./test/model/register.ts test/model/run.ts

run-server: build ## Start one server; PEERS=HOST:PORT,… joins the cluster they are in
	@exec node bin/quorate.js start $(server_flags)

cluster: build ## Start a cluster of N=3 servers on this machine; Ctrl-C ends it
	@exec node bin/quorate.js dev --servers $(N)

kill-leader: build ## Kill (-9) the leader of the cluster that `make cluster` started
	@exec node bin/quorate.js dev kill-leader

failover-test: build ## Three servers: kill the leader, show who takes over and how fast
	@exec $(NODE_TS) test/demo/failover-test.ts

stale-read-demo: build ## Show what a paused leader answers to stale and to linearizable reads
	@exec $(NODE_TS) test/demo/stale-read-demo.ts

recording: build ## Record the commands of the README's start: docs/recording.svg
	@exec $(NODE_TS) test/demo/recording.ts

demo: build ## Servers find each other, lose two, go on, heal; one comes back with an empty folder
	@exec $(NODE_TS) test/demo/demo.ts

compose-test: install-dev ## Five servers in containers: kill the leader under load, read stale data
	@if docker info >/dev/null 2>&1; then exec $(NODE_TS) test/demo/compose-test.ts; \
	else echo "compose-test is skipped: it needs a running Docker engine" >&2; fi

bench: build ## Measure all, 15 minutes; ONLY=appends,reads,failover,queue,storage,keys JSON=FILE
	@exec $(NODE_TS) test/bench/bench.ts

bench-compare: build ## The same loads on Quorate, etcd and ZooKeeper, in turn; ONLY=goals REPORT=FILE
	@exec $(NODE_TS) test/bench/compare.ts

bench-scaling: build ## Draw docs/plots, in 3 hours; ONLY=servers,clients,keys,values,time ROUNDS=n
	@exec $(NODE_TS) test/bench/scaling.ts

bench-profile: build ## Where the CPU time of an operation goes; OPERATION=get OUTSTANDING=64
	@exec $(NODE_TS) test/bench/profile.ts

# Where one cannot be installed, `make bench-compare` says so and measures the rest.
bench-deps: etcd-deps ## Install etcd, ZooKeeper, a JRE and gnuplot for the comparisons, with apt-get
	@if command -v java >/dev/null && command -v gnuplot >/dev/null && [ -e /usr/share/java/zookeeper.jar ]; then echo "bench-compare has all it needs"; \
	elif command -v apt-get >/dev/null && [ "$$(id -u)" = 0 ]; then \
	  set -- install -y -q --no-install-recommends zookeeper default-jre-headless gnuplot-nox; \
	  apt-get "$$@" >/dev/null || { apt-get update -q >/dev/null && apt-get "$$@" >/dev/null; }; \
	else echo "install ZooKeeper, a Java runtime and gnuplot: bench-compare starts its own" >&2; fi

# Debian 12 has etcd 3.4, so the programs of a newer Debian are unpacked. Tests prefer them.
NEWER_ETCD = $(HOME)/.cache/quorate/etcd
etcd-deps: ## Install etcd, and gRPC for Python and Go, with apt-get; tests use them
	@if command -v etcd >/dev/null && command -v etcdctl >/dev/null && command -v openssl >/dev/null && \
	  command -v go >/dev/null && command -v protoc-gen-go-grpc >/dev/null && \
	  /usr/bin/python3 -c 'import grpc, grpc_tools.protoc' 2>/dev/null; then echo "etcd is installed"; \
	elif command -v apt-get >/dev/null && [ "$$(id -u)" = 0 ]; then \
	  set -- install -y -q --no-install-recommends etcd-server etcd-client openssl \
	    python3-grpcio python3-grpc-tools python3-protobuf python3-pkg-resources \
	    golang-go golang-google-grpc-dev protobuf-compiler protoc-gen-go-1-3 protoc-gen-go-grpc; \
	  apt-get "$$@" >/dev/null || { apt-get update -q >/dev/null && apt-get "$$@" >/dev/null; }; \
	else echo "install etcd, and gRPC for Python and Go, or their tests are skipped" >&2; fi
	@[ -x "$(NEWER_ETCD)/etcdutl" ] || test/etcd/install-etcd.sh forky "$(NEWER_ETCD)" || \
	  test/etcd/install-etcd.sh trixie "$(NEWER_ETCD)" || echo "tests use the etcd on the PATH" >&2

# Programs from conda-forge. Other users must be able to run them, so they are not in this folder.
TOOLS ?= $(or $(TMPDIR),/tmp)/quorate-tools
zookeeper-deps: ## Install ZooKeeper and kazoo with apt-get; tests use them
	@if command -v java >/dev/null && [ -e /usr/share/java/zookeeper.jar ] && \
	  /usr/bin/python3 -c 'import kazoo, puresasl' 2>/dev/null; then echo "ZooKeeper is installed"; \
	elif command -v apt-get >/dev/null && [ "$$(id -u)" = 0 ]; then \
	  set -- install -y -q --no-install-recommends libzookeeper-java default-jre-headless \
	    python3-kazoo python3-pure-sasl; \
	  apt-get "$$@" >/dev/null || { apt-get update -q >/dev/null && apt-get "$$@" >/dev/null; }; \
	else echo "install ZooKeeper and kazoo, or their tests are skipped" >&2; fi

client_folder = $(HOME)/.cache/quorate/clients
compat-deps: etcd-deps ## Install the programs of make compat, with micromamba, apt-get and npm
	@if [ -e "$(TOOLS)/bin/kube-apiserver" ]; then :; \
	elif command -v micromamba >/dev/null; then micromamba create -y -q -p "$(TOOLS)" -c conda-forge \
	  kubernetes-server kubernetes-client traefik coredns postgresql; \
	else echo "install micromamba, or kube-apiserver, traefik, coredns and postgres" >&2; fi
	@if command -v patroni >/dev/null && /usr/bin/python3 -c \
	  'import etcd3, etcd3gw, futurist, hypothesis, mock, oslotest, pytest' 2>/dev/null; then :; \
	elif command -v apt-get >/dev/null && [ "$$(id -u)" = 0 ]; then \
	  set -- install -y -q --no-install-recommends patroni python3-etcd python3-etcd3 python3-etcd3gw \
	    python3-futurist python3-hypothesis python3-mock python3-oslotest python3-pytest; \
	  apt-get "$$@" >/dev/null || { apt-get update -q >/dev/null && apt-get "$$@" >/dev/null; }; \
	else echo "install Patroni, and etcd's clients for Python" >&2; fi
	@[ -d "$(client_folder)/python-etcd3" ] || test/compat/install-clients.sh "$(client_folder)"
	@[ -d "$(client_folder)/node_modules/etcd3" ] || npm install --prefix "$(client_folder)" --ignore-scripts \
	  --no-audit --no-fund --loglevel=error etcd3@1.1.2

compat-deps: zookeeper-compat-deps
.PHONY: zookeeper-compat-deps
# The installation of Debian's package for ClickHouse would start it, so that one is only unpacked.
zookeeper-compat-deps: zookeeper-deps
	@apt-get install -y -q --no-install-recommends clickhouse-common python3-pytest \
	  python3-mock python3-objgraph default-jdk-headless junit5 libguava-java libassertj-core-java \
	  libcommons-math-java libjackson2-dataformat-yaml libjackson2-databind-java autoconf automake \
	  libtool pkg-config >/dev/null || echo "install ClickHouse and ZooKeeper's clients" >&2
	@test/compat/zookeeper/install.sh "$(HOME)/.cache/quorate/zookeeper"
	@[ -e "$(TOOLS)-solr/bin/solr" ] || micromamba create -y -q -p "$(TOOLS)-solr" -c conda-forge \
	  apache-solr=10.0.0 || echo "install micromamba, or the check of Solr is skipped" >&2

# Debian's package is only unpacked, because its installation would start Prometheus.
monitoring-deps: ## Fetch promtool with apt-get; it tests the alert rules
	@if command -v promtool >/dev/null || [ -e "$(TOOLS)-monitoring/usr/bin/promtool" ]; then :; \
	elif command -v apt-get >/dev/null; then mkdir -p "$(TOOLS)-monitoring" && cd "$(TOOLS)-monitoring" && \
	  { apt-get download -qq prometheus 2>/dev/null || { apt-get update -qq && apt-get download -qq prometheus; }; } && \
	  dpkg-deb -x prometheus_*.deb . && rm prometheus_*.deb; \
	else echo "install promtool, or the test of the alert rules is skipped" >&2; fi

console-deps: ## Install Chromium with apt-get; the tests of the console use it
	@if command -v chromium >/dev/null; then echo "Chromium is installed"; \
	elif command -v apt-get >/dev/null && [ "$$(id -u)" = 0 ]; then \
	  set -- install -y -q --no-install-recommends chromium fonts-inter; \
	  apt-get "$$@" >/dev/null || { apt-get update -q >/dev/null && apt-get "$$@" >/dev/null; }; \
	else echo "install Chromium, or the tests of the console in a browser are skipped" >&2; fi

screenshots: build ## Take the pictures of the console for the README; FOLDER=DIR takes all views there
	@exec $(NODE_TS) test/console/screenshots.ts $(call quote_each,$(FOLDER))

bench-sessions: build ## 10,000 sessions of ZooKeeper's protocol, on Quorate and ZooKeeper; SESSIONS KILLS
	@exec $(NODE_TS) test/bench/many-sessions.ts

bench-floods: build ## What attacks cost other clients, 7 minutes; ONLY=idle,pings SECONDS=n
	@SECONDS=$(SECONDS) exec $(NODE_TS) test/bench/floods.ts $(call quote_each,$(subst $(comma), ,$(ONLY)))

bench-console: build ## The console's first content, and the cost of its readers and of metrics; KEYS CLIENTS ROUNDS SECONDS
	@exec $(NODE_TS) test/bench/console-cost.ts

compat: build ## Run real clients, Kubernetes, Patroni, Solr, … on Quorate; ONLY=patroni runs one
	@PATH="$$PATH:$(TOOLS)/bin" $(NODE_TS) test/compat/run.ts $(call quote_each,$(ONLY))

compat-failover: build ## Time to the next put of etcd's Go client, on Quorate and etcd; KILLS=20
	@$(NODE_TS) test/compat/failover.ts

check-kubernetes: install-dev ## Validate the manifests with a Kubernetes API, if one is installed
	@PATH="$$PATH:$(TOOLS)/bin" $(NODE_TS) test/deploy/kubernetes.ts

# Files that no test needs are left out.
keep-release: build ## Keep this version in test/process/releases; tests upgrade a cluster from it
	@folder=$$(mktemp -d); name=$$(npm pack --silent --pack-destination "$$folder" | tail -n 1) && \
	  tar -xzf "$$folder/$$name" -C "$$folder" && mkdir -p test/process/releases && \
	  tar -czf "test/process/releases/$$name" -C "$$folder" \
	    --exclude docs --exclude 'types*' --exclude '*.map' --exclude '*.cjs' package; \
	  code=$$?; rm -rf "$$folder"; exit $$code

deb: build ## Build a Debian package: dist/quorate_VERSION_all.deb
	@docs/deploy/debian/build.sh

executable: build ## Put Quorate and Node into one file: dist/executable/quorate; NODE_FILE=FILE
	@npx --yes --package=node@26 -- node bin/build-executable.js $(call quote_each,$(NODE_FILE))

clean: ## Remove what was built; dependencies and data stay
	@rm -rf dist coverage reference
