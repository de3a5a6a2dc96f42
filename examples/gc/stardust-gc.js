#!/usr/bin/env node
// The garbage collection hook for Node.js. Install it as an executable in /etc/stardust/gc.d, and load it into the
// application with NODE_OPTIONS=--require=/etc/stardust/gc.d/stardust-gc.js.
//
// In the application, it listens on a socket and collects garbage for each connection. As a hook, it connects to all
// these sockets. A signal would be simpler, but would kill a process that has not loaded this file.
'use strict';
const fs = require('fs');
const net = require('net');

const PREFIX = '.stardust-gc-node-';

function listen() {
  require('v8').setFlagsFromString('--expose-gc');
  const gc = require('vm').runInNewContext('gc');
  const path = `/tmp/${PREFIX}${process.pid}`;
  const server = net.createServer((connection) => {
    gc();
    gc(); // The second collection finishes sweeping after the first.
    connection.destroy();
  });
  server.on('error', (error) => console.error(`stardust-gc: ${error.message}`));
  fs.unlink(path, () => server.listen({ path, exclusive: true }).unref());
}

function collectAll() {
  for (const name of fs.readdirSync('/tmp').filter((file) => file.startsWith(PREFIX))) {
    const path = `/tmp/${name}`;
    net.connect(path).resume().on('error', (error) => {
      if (error.code !== 'ECONNREFUSED' && error.code !== 'ENOENT') throw error;
      fs.rmSync(path, { force: true }); // The process has exited.
    });
  }
}

if (process.argv[1] === __filename || require.main === module) {
  collectAll();
} else if (require('worker_threads').isMainThread) {
  listen();
}
