# Quorate's targets. Every target first does what is missing (dependencies, build), so a fresh clone
# needs no preparation; `make` lists the main ones. `make check` only reads, `make fix` rewrites.

SHELL := /bin/sh
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

BIN := node_modules/.bin
# Seven times as fast as typescript 6, which stays for the tools that need its API.
TSC := node node_modules/typescript-native/bin/tsc

# Options of run-server. HOST, LEADER and OPEN are taken from the command line alone: some shells
# export one. So do some programs with SECRET, which counts in the environment only if it names a file.
HOST := 0.0.0.0
SECRET := $(shell [ -f "$$SECRET" ] && printf %s "$$SECRET")
LEADER :=
OPEN :=
PORT ?= 5555
SERVER_ID ?= server1
DATA ?= data/$(SERVER_ID)
# Options of cluster (servers), and of test, mutants and compat (parts of names; processes at once).
N ?= 3
ONLY ?=
EXCEPT ?=
JOBS ?=

comma := ,
# $(call quote,TEXT): TEXT as one word of the shell.
quote = '$(subst ','\'',$(1))'
# $(call flag,--name,VALUE): the flag, if VALUE is not empty.
flag = $(if $(strip $(2)),$(1) $(call quote,$(strip $(2))))

# The words of ONLY, which spaces or commas separate.
only = $(foreach word,$(subst $(comma), ,$(ONLY)),$(call quote,$(word)))

test_flags = $(call flag,--jobs,$(JOBS)) $(if $(STRICT),--strict) $(if $(FAILED),--failed) \
  $(if $(COVERAGE),--coverage) $(call flag,--except,$(EXCEPT)) $(only)
server_flags = \
  $(call flag,--id,$(SERVER_ID)) \
  $(call flag,--listen,$(if $(findstring :,$(HOST)),[$(HOST:[%]=%)],$(HOST)):$(PORT)) \
  $(call flag,--advertise,$(ADVERTISE)) \
  $(call flag,--peers,$(PEERS)) \
  $(call flag,--secret-file,$(SECRET)) \
  $(if $(filter 1 true yes on,$(OPEN)),--open) \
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

# The variables that were given, but are no option of run-server: those of the command line, and the
# usual slips in the environment. A make that runs the tests passes on its own EXCEPT. MODE is
# accepted, and selects nothing: every server serves all protocols.
given = $(foreach name,$(.VARIABLES),$(if $(filter command,$(origin $(name))),$(name)))
unknown = $(filter-out MODE $(if $(filter 0,$(MAKELEVEL)),,EXCEPT),$(sort \
  $(foreach name,$(given),$(if $(findstring $$($(name)),$(value server_flags)),,$(name))) \
  $(filter PEER peer peers,$(.VARIABLES))))

node_min := $(shell sed -n 's/.*"node": ">=\([0-9]*\)".*/\1/p' package.json)

# $(call prepare,TARGET): makes TARGET, one make at a time, so that servers started together on a
# fresh clone do not install and build over each other. npm inherits the lock, because it still
# deletes files for a while after Ctrl-C. Where flock is missing, a directory is the lock; one left
# by a killed make is to be removed by hand, and the message says so.
define prepare
@needs="Quorate needs Node.js $(node_min) or newer"; \
found=$$(node -p process.versions.node) || \
  { echo "$$needs, but no 'node' runs from the PATH" >&2; exit 1; }; \
[ "$${found%%.*}" -ge $(node_min) ] || { echo "$$needs, but this is $$found" >&2; exit 1; }; \
if command -v flock >/dev/null 2>&1; then \
  flock -n -E 75 .make.lock $(MAKE) -s $(1); code=$$?; \
  if [ $$code -eq 75 ]; then \
    echo "another make installs or builds here: waiting for it"; \
    flock .make.lock $(MAKE) -s $(1); code=$$?; \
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
.PHONY: help run-server cluster kill-leader demo failover-test stale-read-demo test test-long check \
  test-core check-code check-types check-lint check-proto check-package sim mutants meter lab compat soak soak-report install \
  build program generated fix bench deb executable release audit site site-preview check-workflows clean

help:
	@awk -F ':.*## ' '/^## / { print substr($$0, 4) } \
	  /^[a-z-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' Makefile
	@echo
	@echo "A second server: make run-server SERVER_ID=server2 PORT=5556 PEERS=localhost:5555"
	@echo "  more options: HOST ADVERTISE SECRET=FILE OPEN=1 DATA CLUSTER ZONE EXPECT LEADER=1 MDNS=0 METRICS"
	@echo "  LOG_LEVEL ELECTION_TIMEOUT_MIN ELECTION_TIMEOUT_MAX HEARTBEAT_INTERVAL MAX_MISSED_HEARTBEATS"
	@echo "More targets: sim mutants meter lab compat soak soak-report (docs/dev/testing.md), bench-compare"
	@echo "  (docs/design/performance.md), deb executable (docs/deploy), stale-read-demo,"
	@echo "  release audit (docs/dev/releases.md), site-preview"

## Run

run-server: program ## Start one server; PEERS=HOST:PORT,… joins the cluster they are in
	@$(if $(unknown),node bin/check-variables.js $(call quote,$(unknown)) $(call quote,$(value server_flags)))
	@exec node bin/quorate.js start $(server_flags)

cluster: program ## Start a cluster of N=3 servers on this machine; Ctrl-C ends it
	@exec node bin/quorate.js dev --servers $(N)

kill-leader: program ## Kill (-9) the leader of the cluster on this machine
	@exec node bin/quorate.js dev kill-leader

demo: program ## Watch servers find each other, lose two, go on, and heal
	@exec node test/demo/demo.ts

failover-test: program ## Kill the leader of three servers; show who takes over, and how fast
	@exec node test/demo/failover-test.ts

stale-read-demo: program
	@exec node test/demo/stale-read-demo.ts

## Test

# What the long files need besides. ONLY may name such a file.
for_long := build browser-packages

test: program test-packages $(if $(ONLY)$(FAILED),$(for_long)) $(if $(COVERAGE),lint-packages)
test: ## Run the tests, in two minutes; ONLY=raft/quorum runs those that match
	@node test/run.ts $(test_flags)

test-core: program test-packages ## Run the short tests of the core: Raft, the log, gossip, membership
	@node test/run.ts $(call flag,--jobs,$(JOBS)) --except .long. core/

test-long: test-packages $(for_long) ## Run the other tests; bin/install-tools.sh installs what they need
	@node test/run.ts --long $(test_flags)

check: check-code test ## Check types, lint, imports and dead code, and run the tests

check-code: check-types check-lint check-proto
	$(BIN)/depcruise --config .dependency-cruiser.cjs src test/core
	$(BIN)/knip
	$(BIN)/typedoc --options docs/typedoc.json --emit none --logLevel Warn

check-types: install
	$(TSC) -p tsconfig.json
	$(TSC) -p docs/examples/tsconfig.json
	$(TSC) -p src/tsconfig.pure.json
	$(TSC) -p src/core/tsconfig.json

check-lint: install
	$(BIN)/biome ci

# Compares with the commit that the upgrade test uses. A shallow clone lacks it.
check-proto: generated
	$(BIN)/buf lint
	$(BIN)/buf breaking --against ".git#ref=$$(grep -oE '[0-9a-f]{40}' test/support/process/older-version.ts)"

check-workflows:
	PATH="$$PATH:$(TOOLS)-actionlint/bin" actionlint

# Installs the last commit from git.
check-package:
	@directory=$$(mktemp -d); trap 'rm -rf "$$directory"' EXIT; \
	cd "$$directory" && npm install "git+file://$(CURDIR)" && node_modules/.bin/quorate --version

sim: generated
	@exec node test/sim/run.ts $(call flag,--jobs,$(JOBS)) $(call flag,--seed,$(SEED)) \
	  $(call flag,--count,$(COUNT)) $(call flag,--servers,$(SERVERS)) \
	  $(call flag,--seconds,$(SECONDS)) $(call flag,--without,$(WITHOUT))

mutants: test-packages $(for_long)
	@exec node test/mutants/run.ts $(call flag,--jobs,$(JOBS)) $(only)

meter: generated
	@exec node test/meter/run.ts $(if $(RECORD),--record) $(only)

lab: build test-packages
	@exec node test/lab/run.ts $(call flag,--scenario,$(SCENARIO)) \
	  $(call flag,--seconds,$(SECONDS)) $(call flag,--seed,$(SEED)) \
	  $(call flag,--without,$(WITHOUT)) $(call flag,--count,$(COUNT))

TOOLS ?= $(or $(TMPDIR),/tmp)/quorate-tools
compat: build test-packages
	@PATH="$$PATH:$(TOOLS)/bin" node test/compat/run.ts $(only)

# All suites as a whole, for hours. SIZE=small takes five.
soak: build install
	@mkdir -p soak; exec 9>soak/.lock; \
	flock -n 9 || { echo "soak: another one runs in this clone: wait for it" >&2; exit 2; }; \
	exec node test/soak/run.ts $(call flag,--size,$(SIZE)) $(only)

# One report on the results in soak/, which may come from several machines.
soak-report: generated
	@node test/soak/run.ts --report $(call flag,--size,$(SIZE))

## Develop

build: ## Build the command and the library in dist, if anything changed
	$(call prepare,dist/program/licenses.txt)

# The command without the library: all that servers and the short tests need.
program:
	$(call prepare,dist/outputs.json)

generated:
	$(call prepare,src/proto/generated/descriptors.ts)

# package.json has the packages that the program needs. The others are in groups, the directories
# of bin/packages, and `test-packages` installs the group `test`.
%-packages:
	$(call prepare,node_modules/.installed-$*)

install: generated ## Install all packages, also those for editors and linters
	$(call prepare,$(patsubst bin/packages/%,node_modules/.installed-%,$(wildcard bin/packages/*)))

# $(call npm,WORDS): runs npm, and once more if the network has failed. Without --include=dev, it
# installs nothing if NODE_ENV is production. Without --legacy-peer-deps, it adds the compiler for
# valibot, which does not need it.
npm_flags := --include=dev --legacy-peer-deps --ignore-scripts --prefer-offline --no-progress \
  --no-update-notifier --loglevel=error
npm = npm $(1) $(npm_flags) || { echo "npm failed: trying once more" >&2; npm $(1) $(npm_flags); }

node_modules/.installed: package-lock.json
	@command -v npm >/dev/null 2>&1 || \
	  { echo "Quorate is installed by npm: no 'npm' found on the PATH" >&2; exit 1; }
	@echo "installing the packages that the program needs (npm ci)"
	@$(call npm,ci --workspaces=false)
	@touch $@

# LMDB's prebuilt addon needs glibc 2.34. On an older Linux it is compiled, with the headers of the
# installed Node.js if it has them. Clients need no addon, so a failure does not end the build.
loads_addon := node -e "import('./src/core/storage/store/addon-path.ts').then((m) => m.addonPath())"
node_modules/.addon: node_modules/.installed
	@$(loads_addon) 2>/dev/null && touch $@ && exit; \
	$(MAKE) -s node_modules/.installed-library; \
	echo "compiling the storage engine for this system"; \
	prefix=$$(node -p "path.resolve(process.execPath, '../..')"); \
	[ ! -f "$$prefix/include/node/common.gypi" ] || export npm_config_nodedir="$$prefix"; \
	ENABLE_V8_FUNCTIONS=false npm explore lmdb -- node-gyp rebuild >$@.log 2>&1 && touch $@ || \
	  echo "no server can run here: install g++ and python3, and run make again ($@.log)" >&2

node_modules/.installed-%: node_modules/.installed
	@echo "installing the packages of bin/packages/$*"
	@$(call npm,install --no-save --workspace bin/packages/$*)
	@touch $@

src/proto/generated/descriptors.ts: node_modules/.installed buf.gen.yaml bin/generate.js \
  $(shell find src/proto/schemas)
	@echo "generating code from the schemas in src/proto/schemas"
	@node bin/generate.js

# Directories are prerequisites too: their time changes when a file is removed.
dist/outputs.json: src/proto/generated/descriptors.ts package.json tsconfig.json bin/build.js \
  bin/bundle.js bin/real-timers.js $(shell find src -path src/proto/generated -prune -o -print) \
  | node_modules/.addon
	@echo "building the program"
	@node bin/build.js

dist/program/licenses.txt: dist/outputs.json node_modules/.installed-library bin/build-package.js
	@echo "building the library"
	@node bin/build-package.js

fix: install ## Format the code, fix lint, update the tables of settings; nothing else changes files
	@$(BIN)/biome check --write
	@FIX=1 node test/unit/service/server/settings/settings.test.ts

bench: program ## Measure capacity; ONLY=queue,watches,leases,index,join,stream,reactions
	@exec node test/bench/bench.ts

# bench-compare runs test/bench/compare.ts, and so on. They read their options from the environment.
# Debian puts nats-server into /usr/sbin.
bench-%: test/bench/%.ts build test-packages bench-packages
	@PATH="$$PATH:$(TOOLS)/bin:/usr/sbin" exec node $<

deb: build
	@docs/deploy/debian/build.sh

release: build
	@PATH="$$PATH:$(TOOLS)-helm/bin" bin/release.sh

audit: build
	@node bin/audit.js

SITE := docs/site/vitepress
site: install $(SITE)/node_modules/.package-lock.json ## Build the documentation as a site, in dist/site
	node docs/site/gather.ts
	$(BIN)/typedoc --options docs/typedoc.json --logLevel Warn
	$(SITE)/$(BIN)/vitepress build $(SITE)

site-preview: site
	@exec $(SITE)/$(BIN)/vitepress preview $(SITE)

$(SITE)/node_modules/.package-lock.json: $(SITE)/package-lock.json
	cd $(SITE) && npm ci --ignore-scripts --no-progress --loglevel=error
	@touch $@

executable: build
	@node bin/build-executable.js $(call flag,,$(NODE_FILE))

clean: ## Remove what was built; dependencies and data stay
	@rm -rf dist coverage
