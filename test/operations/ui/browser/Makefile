# Node.js tools for the web UI's assets and browser tests. Building the UI needs none of them.
.PHONY: install check format
HERE := test/operations/ui/browser
RUN := cd ../../../.. && $(HERE)/node_modules/.bin
SOURCES := internal/ui/assets $(HERE)

install: node_modules/.package-lock.json

node_modules/.package-lock.json: package-lock.json
	@command -v npm >/dev/null || { echo "checking the web UI needs Node.js 26, with npm"; exit 1; }
	npm ci --no-audit --no-fund --ignore-scripts

check: install
	$(RUN)/tsc -p $(HERE)
	$(RUN)/oxlint -c $(HERE)/oxlint.json $(SOURCES)
	$(RUN)/prettier --print-width 120 --check $(SOURCES)

format: install
	$(RUN)/prettier --print-width 120 --write --log-level warn $(SOURCES)
