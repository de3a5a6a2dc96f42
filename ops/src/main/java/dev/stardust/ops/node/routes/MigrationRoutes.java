package dev.stardust.ops.node.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.migration.core.MigrationOptions;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.resource.Moves;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.workload.vm.MigrationService;
import java.util.Objects;

/** Handles the API requests that move VMs and volumes. */
record MigrationRoutes(MigrationService migrations) {
    private static final int MAX_DOWNTIME_MS = 10_000;
    private static final int MAX_MIBS = 99_999;

    void addTo(Routes routes) {
        routes.on(
                Vms.MIGRATE,
                call -> migrations.migrate(
                        call.word("vm"),
                        call.body().to(),
                        Boolean.TRUE.equals(call.body().restart()),
                        options(call.body()),
                        call.job()));
        routes.on(
                Moves.VOLUME,
                call -> migrations.moveVolume(
                        call.word("volume"),
                        call.body().to(),
                        options(new Vms.Migrate(null, null, null, call.body().mibPerSecond())),
                        call.job()));
        routes.on(Vms.CANCEL_MIGRATION, call -> migrations.cancel(call.word("vm")));
    }

    private static MigrationOptions options(Vms.Migrate asked) {
        boolean postCopy = Boolean.TRUE.equals(asked.postCopy());
        if (postCopy && Boolean.TRUE.equals(asked.restart())) {
            throw new ClusterException(
                    ErrorCode.USAGE, "--post-copy cannot be combined with --restart, which copies no memory");
        }
        return new MigrationOptions(
                within("the downtime in ms", asked.maxDowntimeMs(), MAX_DOWNTIME_MS),
                within("the timeout in s", asked.timeoutS(), MigrationOptions.LONGEST_S),
                within("the bandwidth in MiB/s", asked.mibPerSecond(), MAX_MIBS),
                postCopy);
    }

    private static int within(String what, Integer value, int most) {
        if (value != null && (value < 1 || value > most)) {
            throw new ClusterException(ErrorCode.USAGE, what + " must be from 1 to " + most + ", not " + value);
        }
        return Objects.requireNonNullElse(value, 0);
    }
}
