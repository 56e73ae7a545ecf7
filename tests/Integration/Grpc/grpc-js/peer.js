'use strict';
// One end of a gRPC connection, by @grpc/grpc-js, for pgsql-cluster-manager's service.
//   node peer.js server '{"tls": {...}}'     prints {"port": N} and serves until killed
//   node peer.js client                      for each line {"address": "...", "method": "...", "tls": {...}} prints how the call ended
// Both end when their input does, so that nothing outlives the tests.
const fs = require('fs');
const path = require('path');
const readline = require('readline');
const grpc = require('@grpc/grpc-js');
const loader = require('@grpc/proto-loader');

const { Failover } = grpc.loadPackageDefinition(loader.loadSync(path.join(__dirname, 'failover.proto'), { keepCase: true })).failover;
const say = (value) => process.stdout.write(JSON.stringify(value) + '\n');
const read = (file) => (file ? fs.readFileSync(file) : null);

function serve({ tls }) {
  const server = new grpc.Server();
  server.addService(Failover.service, { health_check: (call, callback) => callback(null, { status: 'HEALTHY' }) });
  const credentials = tls
    ? grpc.ServerCredentials.createSsl(read(tls.ca), [{ cert_chain: read(tls.cert), private_key: read(tls.key) }], true)
    : grpc.ServerCredentials.createInsecure();
  server.bindAsync('127.0.0.1:0', credentials, (error, port) => {
    if (error) throw error;
    say({ port });
  });
}

function call({ address, method, tls }) {
  const credentials = tls ? grpc.credentials.createSsl(read(tls.ca), read(tls.key), read(tls.cert)) : grpc.credentials.createInsecure();

  // @grpc/grpc-js would send the IP address as the server name, which Node.js refuses.
  const client = new Failover(address, credentials, tls ? { 'grpc.ssl_target_name_override': 'localhost' } : {});
  client[method]({}, (error) => {
    say(error ? { code: error.code, details: error.details, reason: error.metadata.get('pgcluster-reason')[0] || null } : { code: 0 });
    client.close();
  });
}

const lines = readline.createInterface({ input: process.stdin });
lines.on('close', () => process.exit(0));
if (process.argv[2] === 'server') {
  serve(JSON.parse(process.argv[3]));
} else {
  lines.on('line', (line) => call(JSON.parse(line)));
}
