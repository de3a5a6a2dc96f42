package dev.stardust.vm.host.lifecycle;

import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.MigrationReport;
import dev.stardust.vm.host.VmEvent;

/**
 * Queues the start of an outgoing migration, and applies the later steps of both ends, which continue the operation
 * that the VM's state stands for. Runs on the thread of its {@link VmActor}.
 */
public record MigrationOperations(VmContext vm) {
    public void step(HostActor.Step step) {
        if (step.event() instanceof VmEvent.OutgoingBegun) {
            vm.queue.submit(Operation.instant(OperationKind.MIGRATE_OUT, step.reply(), () -> {
                if (new LifecycleOperations(vm).allowsMove(step.reply())) {
                    apply(step);
                }
            }));
            return;
        }
        vm.queue.refuseAll(OperationKind.MIGRATE_OUT::equals, vm.conflict("the migration has ended"));
        apply(step);
    }

    private void apply(HostActor.Step step) {
        if (step.record() != null) {
            vm.transitions.replaceRecord(step.record());
        }
        vm.transitions.apply(step.event(), step.reply());
    }

    /** Shows a migration's progress. The state machine of a cancelled migration decides whether it is too late to abort. */
    public void report(MigrationReport report) {
        vm.queue
                .ofState()
                .filter(operation -> operation.kind() == OperationKind.MIGRATE_OUT)
                .ifPresent(operation -> {
                    operation.describe(report.activity());
                    operation.onCancel(report.cancel());
                });
    }
}
