package dev.stardust.ops.node.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.resource.Memories;
import dev.stardust.ops.workload.vm.CheckpointService;
import dev.stardust.ops.workload.vm.MemoryService;
import dev.stardust.vm.host.MemoryRequest.Verb;
import java.util.Objects;
import java.util.concurrent.CompletionStage;
import java.util.stream.Stream;

/** Handles the API requests for the persistent memory of a VM. */
record MemoryRoutes(MemoryService memory, CheckpointService checkpoints) {
    /** A name of 128 bytes, followed by an address. */
    private static final int MAX_LABEL_LENGTH = 128 + "@0x".length() + 16;

    void addTo(Routes routes) {
        routes.on(Memories.SHOW, call -> memory.status(call.word("vm"), Verb.SHOW))
                .on(Memories.SAVE, call -> memory.status(call.word("vm"), Verb.SAVE))
                .on(Memories.REGIONS, call -> memory.regions(call.word("vm"), Verb.SHOW))
                .on(Memories.MARK, call -> mark(call.word("vm"), call.body()))
                .on(
                        Memories.UNMARK,
                        call -> memory.regions(
                                call.word("vm"),
                                Verb.GUEST_COMMAND,
                                "unmark",
                                label(call.body().name())))
                .on(Memories.COMPACT, call -> memory.regions(call.word("vm"), Verb.GUEST_COMMAND, "compact"))
                .on(
                        Memories.CHECKPOINT,
                        call -> checkpoints.checkpoint(
                                call.word("vm"), call.body().name()))
                .on(Memories.CHECKPOINTS, call -> checkpoints.checkpoints(call.word("vm")))
                .on(
                        Memories.REMOVE_CHECKPOINT,
                        call -> checkpoints.removeCheckpoint(call.word("vm"), call.word("checkpoint")))
                .on(Memories.ROLL_BACK, call -> checkpoints.rollBack(call.word("vm"), call.body()));
    }

    private CompletionStage<Memories.Region[]> mark(String vm, Memories.Mark request) {
        String mode = request.mode();
        if (mode != null && !mode.matches("0?[0-7]{3}")) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "invalid mode '" + Names.printable(mode) + "': use octal permission bits such as 0600");
        }
        if (request.sizeBytes() < 1) {
            throw new ClusterException(
                    ErrorCode.USAGE, "invalid region size " + request.sizeBytes() + ": use at least 1 byte");
        }
        return memory.regions(
                vm,
                Verb.GUEST_COMMAND,
                Stream.of("mark", label(request.name()), Long.toString(request.sizeBytes()), mode)
                        .filter(Objects::nonNull)
                        .toArray(String[]::new));
    }

    /** Checks that a name can be an argument of the guest's command, which applies the remaining rules. */
    private static String label(String name) {
        if (name.length() > MAX_LABEL_LENGTH || name.indexOf('\0') >= 0) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "invalid region name '" + Names.printable(name) + "': use at most 128 bytes, without NUL");
        }
        return name;
    }
}
