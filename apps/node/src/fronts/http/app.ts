/** The HTTP application: every route, and the answer to requests that match no route. */
import type { HttpBindings } from '@hono/node-server';
import { type ClusterNode, type Log, RequestError, type Tracer } from '@kv/cluster-node';
import { Hono } from 'hono';
import type { KeptLog } from '../../backups/kept-log.ts';
import { isProblemCode, Problem, type ProblemCode, withOutcome } from '../../base/problem-details.ts';
import type { FoundingView } from '../../bootstrap/founding-file.ts';
import { type AccessRoutesDependencies, addAccessRoutes } from './access/access-routes.ts';
import { type ActivityRouteDependencies, addActivityRoute } from './activity/activity-route.ts';
import { addHistoryRoute, type HistoryRouteDependencies } from './activity/history-route.ts';
import { addAtomicRoutes } from './atomic/atomic-routes.ts';
import { addWhoamiRoute } from './access/whoami-route.ts';
import { addBackupRoutes, type BackupRoutesDependencies } from './backups/backup-routes.ts';
import { addLogRoutes } from './backups/log-routes.ts';
import { addBatchRoutes } from './batches/batch-routes.ts';
import { addAwaitedRoutes, type AwaitedRoutesDependencies } from './cluster/awaited-routes.ts';
import { addClusterRoutes, type ClusterRoutesDependencies } from './cluster/cluster-routes.ts';
import { addFoundingRoute } from './cluster/founding-route.ts';
import { addFramesRoute } from './cluster/frames-route.ts';
import { addDataCentreRoute } from './cluster/data-centre-route.ts';
import { addRackRoute } from './cluster/rack-route.ts';
import { addDiskRoutes, type DiskRoutesDependencies } from './cluster/disk-routes.ts';
import { addErasureRoutes, type ErasureRoutesDependencies } from './cluster/erasure-routes.ts';
import { addMaintenanceRoutes, type MaintenanceRoutesDependencies } from './cluster/maintenance-routes.ts';
import { addMemberRoutes, type MemberRoutesDependencies } from './cluster/member-routes.ts';
import { addPlanRoutes, type PlanRoutesDependencies } from './cluster/plan-routes.ts';
import { addRemovalRoute } from './cluster/removal-route.ts';
import { addRepairRoutes, type RepairRoutesDependencies } from './cluster/repair-routes.ts';
import { addSplitRoute, type SplitRouteDependencies } from './cluster/split-route.ts';
import { addScalingRoute, type ScalingRouteDependencies } from './cluster/scaling-route.ts';
import { serveDashboard } from './dashboard/serve-dashboard.ts';
import {
  allowCrossOrigin,
  readingHosts,
  refuseForeignPages,
  refuseReboundPages,
  refuseReboundReads,
} from './foreign-pages.ts';
import { addKeyRoutes, keyHandlers, type KeyRoutesDependencies } from './keys/key-routes.ts';
import { keyShortcut, type Shortcut } from './keys/key-shortcut.ts';
import { addKeyspaceRoutes } from './keyspaces/keyspace-routes.ts';
import { addMetricsRoute, type MetricsDependencies } from './metrics/metrics-route.ts';
import { addOpenApiRoute } from './openapi/openapi-route.ts';
import { auditChanges } from './request/audit.ts';
import { authenticatedCaller, type HttpAccess, requireAuthentication } from './request/authentication.ts';
import { checkIgnoredBody } from './request/ignored-body.ts';
import { routingPath } from './request/request-target.ts';
import { followTraces } from './request/traces.ts';
import { addScanRoutes } from './scans/scan-routes.ts';
import { relayToStarter, starterPaths } from './starter-relay.ts';
import { addWatchRoutes, type WatchRoutesDependencies } from './watches/watch-routes.ts';

export type HttpApp = Hono<{ Bindings: HttpBindings }> & {
  /** Serves ordinary key requests without Hono's router. The server tries it before it calls `fetch`. */
  shortcut?: Shortcut;
};

export interface HttpAppDependencies extends ClusterRoutesDependencies, MetricsDependencies {
  /** @throws RequestError NOT_READY while there is no member */
  readonly member: () => Pick<ClusterNode, 'watches' | 'entrance'> &
    ReturnType<AccessRoutesDependencies['member']> &
    ReturnType<ActivityRouteDependencies['member']> &
    ReturnType<AwaitedRoutesDependencies['member']> &
    ReturnType<BackupRoutesDependencies['member']> &
    ReturnType<DiskRoutesDependencies['member']> &
    ReturnType<ErasureRoutesDependencies['member']> &
    ReturnType<HistoryRouteDependencies['member']> &
    ReturnType<RepairRoutesDependencies['member']> &
    ReturnType<MaintenanceRoutesDependencies['member']> &
    ReturnType<MemberRoutesDependencies['member']> &
    ReturnType<PlanRoutesDependencies['member']> &
    ReturnType<ScalingRouteDependencies['member']> &
    ReturnType<SplitRouteDependencies['member']>;
  /** Is called for each request that the member refused. */
  readonly refused?: () => void;
  readonly nameOf: KeyRoutesDependencies['nameOf'];
  readonly maxValueBytes: number;
  readonly admitStream?: NonNullable<WatchRoutesDependencies['admitStream']>;
  /** Makes the copies for backups. If it is absent, this node cannot be backed up. */
  readonly copy?: BackupRoutesDependencies['copy'];
  readonly keptLog?: KeptLog;
  readonly founding?: () => FoundingView;
  readonly lastBackup?: BackupRoutesDependencies['lastBackup'];
  /** Authenticates callers. If it is absent, every caller may do everything. */
  readonly access?: HttpAccess | undefined;
  /** The origins whose pages may send requests from a browser, or `*`. Default: none. */
  readonly cors?: readonly string[];
  /** Set if the node listens only on loopback. It returns the addresses of this node and of the other members. */
  readonly loopbackAddresses?: (() => readonly string[]) | undefined;
  /** The origin of the program that offers the dashboard's "Try it". */
  readonly starter?: string | undefined;
  /** If set, all membership changes are refused with this reason. */
  readonly whyMembersAreFixed?: string;
  readonly log: Log;
  readonly tracer?: Tracer | undefined;
}

export function createHttpApp(dependencies: HttpAppDependencies): HttpApp {
  const app: HttpApp = new Hono<{ Bindings: HttpBindings }>({
    // Hono's own decoding would fold an encoded slash into the path before the router sees it.
    getPath: (_request, options) => routingPath((options?.env as HttpBindings).incoming.url ?? '/'),
  });
  const { cors: origins = [], access, member, copy, keptLog, lastBackup, log } = dependencies;
  const problemOf = (error: unknown): Problem => {
    if (error instanceof RequestError) dependencies.refused?.();
    return asProblem(error, log);
  };
  const { starter, loopbackAddresses } = dependencies;
  const mayRead = access === undefined && loopbackAddresses ? readingHosts(origins, loopbackAddresses) : undefined;
  if (mayRead !== undefined) app.use(refuseReboundReads(mayRead));
  // The relay checks no token, so it is not installed on a node that requires tokens.
  if (starter !== undefined && access === undefined) app.use(starterPaths, relayToStarter(starter));
  app.use(serveDashboard({ starter }));
  if (origins.length > 0) app.use(allowCrossOrigin(origins, access !== undefined));
  if (access !== undefined) app.use(auditChanges(log), requireAuthentication(access));
  else app.use(refuseReboundPages(origins, () => dependencies.status()?.members ?? []));
  // With `*` any page may send requests, but not with the certificate of the user who opened it.
  app.use(refuseForeignPages(access === undefined ? origins : origins.filter((origin) => origin !== '*')));
  if (dependencies.tracer !== undefined) app.use(followTraces(dependencies.tracer));
  app.use(checkIgnoredBody);
  const { whyMembersAreFixed } = dependencies;
  if (whyMembersAreFixed !== undefined) {
    app.on(['PUT', 'POST', 'PATCH', 'DELETE'], '/v1/cluster/members/*', () => {
      throw new Problem('NOT_SUPPORTED', whyMembersAreFixed);
    });
  }
  const withEntrance = {
    ...dependencies,
    entrance: () => member().entrance,
    callerOf: access === undefined ? () => undefined : authenticatedCaller,
  };
  addKeyRoutes(app, withEntrance);
  // `--cors` disables the shortcut for key requests, because a middleware must add headers to every answer.
  if (origins.length === 0) {
    const hasTracer = dependencies.tracer !== undefined;
    app.shortcut = keyShortcut({ handlers: keyHandlers(withEntrance), access, problemOf, mayRead, hasTracer });
  }
  addKeyspaceRoutes(app, withEntrance);
  addScanRoutes(app, withEntrance);
  addWatchRoutes(app, { ...withEntrance, problemOf, watches: () => member().watches });
  addAtomicRoutes(app, withEntrance);
  addBatchRoutes(app, { ...withEntrance, problemOf });
  if (access !== undefined) addAccessRoutes(app, { ...dependencies, access });
  addWhoamiRoute(app, access);
  addFramesRoute(app);
  addClusterRoutes(app, dependencies);
  if (dependencies.founding !== undefined) addFoundingRoute(app, dependencies.founding);
  addActivityRoute(app, withEntrance);
  addHistoryRoute(app, dependencies);
  addMemberRoutes(app, dependencies);
  addDataCentreRoute(app, dependencies);
  addRackRoute(app, dependencies);
  addMaintenanceRoutes(app, dependencies);
  addPlanRoutes(app, dependencies);
  addSplitRoute(app, dependencies);
  addRepairRoutes(app, dependencies);
  addDiskRoutes(app, dependencies);
  addErasureRoutes(app, dependencies);
  if (copy !== undefined && lastBackup !== undefined) addBackupRoutes(app, { member, copy, lastBackup });
  if (keptLog !== undefined) addLogRoutes(app, keptLog);
  addRemovalRoute(app, dependencies);
  addAwaitedRoutes(app, dependencies);
  addScalingRoute(app, { ...withEntrance, status: dependencies.status });
  addMetricsRoute(app, dependencies);
  addOpenApiRoute(app);
  app.notFound((context) => withoutRoute(app, context.req.method, context.req.path));
  app.onError((error) => problemOf(error).toResponse());
  return app;
}

/**
 * Converts any error to a problem that is safe to send. An unexpected error is logged, and the answer reveals nothing
 * of it.
 */
export function asProblem(error: unknown, log: Log): Problem {
  if (error instanceof Problem) return error;
  if (error instanceof Error && 'code' in error && typeof error.code === 'string' && isProblemCode(error.code)) {
    const outcome = outcomes[error.code];
    return new Problem(error.code, error.message, { cause: error, ...(outcome !== undefined && withOutcome(outcome)) });
  }
  log.error('request-failed', { error });
  return new Problem('INTERNAL_ERROR', 'the request failed on this node; its log says why', { cause: error });
}

/**
 * The codes whose status does not imply the outcome: the request did not start, or an earlier attempt may have
 * succeeded.
 */
const outcomes: Partial<Record<ProblemCode, 'rejected' | 'unknown'>> = {
  BUSY: 'rejected',
  NOT_READY: 'rejected',
  TOO_FEW_VOTERS: 'rejected',
  OPERATION_FORGOTTEN: 'unknown',
};

const methods = ['GET', 'PUT', 'POST', 'PATCH', 'DELETE'];

/** Answers a path or a method that has no route. `OPTIONS` never has one, and gets the list of the path's methods. */
function withoutRoute(app: HttpApp, method: string, path: string): Response {
  const allowed = methods.filter((other) =>
    app.router.match(other, path)[0].some(([[, route]]) => route.method === other),
  );
  if (allowed.length === 0) {
    return new Problem('NOT_FOUND', 'there is nothing at this path; GET / lists the main paths').toResponse();
  }
  const allow = [...allowed.flatMap((other) => (other === 'GET' ? ['GET', 'HEAD'] : [other])), 'OPTIONS'].join(', ');
  if (method === 'OPTIONS') return new Response(null, { status: 204, headers: { allow } });
  return new Problem('METHOD_NOT_ALLOWED', `the method must be one of ${allow}`, { headers: { allow } }).toResponse();
}
