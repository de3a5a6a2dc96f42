package dev.stardust.migration.actor;

import dev.stardust.cluster.kv.Entry;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.MachineReport;
import dev.stardust.migration.core.MigrationLimits;
import dev.stardust.migration.core.MigrationRecord;
import dev.stardust.migration.core.MigrationRouting;
import dev.stardust.migration.core.MigrationSourceCore;
import dev.stardust.migration.core.MigrationTargetCore;
import dev.stardust.migration.core.WorkerCommand;
import dev.stardust.migration.core.WorkerResult;
import java.time.Duration;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Finds the migrations that a crashed node left unfinished. It is level-triggered: repeated scans find all of them. */
final class MigrationRecovery {
    private static final Logger LOG = LoggerFactory.getLogger(MigrationRecovery.class);

    static final Duration SCAN_INTERVAL = Duration.ofSeconds(3);

    private final MigrationRun.Host host;
    private final Supplier<Set<String>> localVms;
    private final MigrationLimits limits;

    MigrationRecovery(MigrationRun.Host host, Supplier<Set<String>> localVms, MigrationLimits limits) {
        this.host = host;
        this.localVms = localVms;
        this.limits = limits;
    }

    /** Inspects the VMs that are not {@code migrating}, and sends a {@link Migrations.Found} for each. */
    void scan(Set<String> migrating) {
        Set<String> vms = new HashSet<>(localVms.get());
        for (Entry entry : host.kvStore().now().under("migrations/")) {
            String vm = entry.key().substring("migrations/".length());
            if (record(vm)
                    .filter(r -> r.state() == MigrationRecord.State.OPEN
                            && r.attempt().source().equals(host.id()))
                    .isPresent()) {
                vms.add(vm);
            }
        }
        vms.removeAll(migrating);
        for (String vm : vms) {
            host.worker().run(new WorkerCommand.Inspect(vm, "")).whenComplete((result, failure) -> {
                if (failure == null && result instanceof WorkerResult.Report report) {
                    host.actor().tell(new Migrations.Found(vm, report.report()));
                }
            });
        }
    }

    /** Returns the run that completes an inspected VM's migration, if it needs one. */
    Optional<MigrationRun> recover(String vm, MachineReport report, boolean migrating) {
        return switch (MigrationRouting.recovery(host.id(), record(vm), report, migrating)) {
            case SOURCE -> {
                String attempt = report.attempt().map(Attempt::id).orElse("");
                yield Optional.of(
                        new MigrationRun(host, MigrationSourceCore.recover(host.id(), vm, limits), vm, attempt, true));
            }
            case TARGET -> {
                Attempt attempt = report.attempt().orElseThrow();
                yield Optional.of(
                        new MigrationRun(host, MigrationTargetCore.recover(attempt, limits), vm, attempt.id(), false));
            }
            case NONE -> Optional.empty();
        };
    }

    private Optional<MigrationRecord> record(String vm) {
        try {
            return host.kvStore().now().get(MigrationRecord.key(vm)).map(e -> MigrationRecord.parse(vm, e.value()));
        } catch (IllegalArgumentException e) {
            LOG.warn("cannot parse a migration record in the cluster state", e);
            return Optional.empty();
        }
    }
}
