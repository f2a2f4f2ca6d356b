/** Real nodes in one process, for the tests of programs that talk to them. */
export { checkSafety } from '../security/safe-start.ts';
export { freePorts } from './free-ports.ts';
export { send } from './raw-http.ts';
export { secondLoopback } from './second-loopback.ts';
export { type ClientTls, TestCertificates } from './test-certificates.ts';
export { eventually, memberId, TestCluster, type TestClusterOptions } from './test-cluster.ts';
