package dev.stardust.ops.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Memories;
import dev.stardust.ops.resource.Named;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.MemoryRequest;
import dev.stardust.vm.actor.MemoryRequest.Verb;
import dev.stardust.vm.actor.VmReply;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.MemoryEntry;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.persistence.save.MemoryStatus;
import dev.stardust.vm.spec.StoredSave;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** Handles the API requests for the persistent memory of a VM. */
final class MemoryRoutes {
    private static final Duration SHOW_TIMEOUT = Duration.ofSeconds(20);
    private static final Duration SAVE_TIMEOUT = Duration.ofMinutes(30);

    /** A name of 128 bytes, followed by an address. */
    private static final int MAX_LABEL_LENGTH = 128 + "@0x".length() + 16;

    private final Supplier<Member> node;
    private final VmRoutes vms;

    MemoryRoutes(Supplier<Member> node, VmRoutes vms) {
        this.node = node;
        this.vms = vms;
    }

    void addTo(Routes routes) {
        routes.on(Memories.SHOW, call -> status(call.word("vm"), Verb.SHOW))
                .on(Memories.SAVE, call -> status(call.word("vm"), Verb.SAVE))
                .on(Memories.REGIONS, call -> regions(call.word("vm"), Verb.SHOW))
                .on(Memories.MARK, call -> mark(call.word("vm"), call.body()))
                .on(
                        Memories.UNMARK,
                        call -> regions(
                                call.word("vm"),
                                Verb.GUEST_COMMAND,
                                "unmark",
                                label(call.body().name())))
                .on(Memories.COMPACT, call -> regions(call.word("vm"), Verb.GUEST_COMMAND, "compact"))
                .on(
                        Memories.CHECKPOINT,
                        call -> checkpoint(call.word("vm"), call.body().name()))
                .on(Memories.CHECKPOINTS, call -> checkpoints(call.word("vm")))
                .on(Memories.REMOVE_CHECKPOINT, call -> removeCheckpoint(call.word("vm"), call.word("checkpoint")))
                .on(Memories.ROLL_BACK, call -> rollBack(call.word("vm"), call.body()));
    }

    private Catalog catalog() {
        return node.get().catalog();
    }

    private static ResolvedSpec requirePersistent(Picture picture, String vm) {
        picture.placed(vm);
        ResolvedSpec spec = picture.vms().get(vm).spec();
        if (spec.extras().persistentMemory() == null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "VM " + vm
                            + " has no persistent memory: set 'persistentMemory' in its deployment file, or create a VM with 'stardust run --persistent-memory 64MiB IMAGE'");
        }
        return spec;
    }

    private CompletionStage<MemoryRequest.Response> askHost(ResolvedSpec vm, Verb verb, String... arguments) {
        return node.get()
                .<MemoryRequest.Response>askHostOf(
                        vm.name(),
                        verb == Verb.SHOW ? SHOW_TIMEOUT : SAVE_TIMEOUT,
                        "accessing the persistent memory of VM " + vm.name(),
                        replyTo -> new MemoryRequest(vm.name(), verb, List.of(arguments), replyTo))
                .thenApply(response -> {
                    VmReply reply = response.reply();
                    if (!reply.ok()) {
                        // The message may quote the guest.
                        throw new ClusterException(
                                reply.code(),
                                MemoryViews.printable(reply.message().strip()));
                    }
                    return response;
                });
    }

    private CompletionStage<Memories.Status> status(String vm, Verb verb) {
        return catalog().shown().thenCompose(picture -> {
            ResolvedSpec spec = requirePersistent(picture, vm);
            return askHost(spec, verb).thenApply(response -> MemoryViews.status(picture, spec, response.status()));
        });
    }

    private CompletionStage<Memories.Region[]> regions(String vm, Verb verb, String... arguments) {
        return catalog()
                .shown()
                .thenCompose(picture -> askHost(requirePersistent(picture, vm), verb, arguments))
                .thenApply(response -> MemoryViews.regions(response.status()));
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
        return regions(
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

    private CompletionStage<Memories.Checkpoint[]> checkpoints(String vm) {
        return catalog().shown().thenApply(picture -> MemoryCheckpoints.of(picture, requirePersistent(picture, vm))
                .oldestFirst()
                .toArray(Memories.Checkpoint[]::new));
    }

    /** The operation's GC hold protects the stored chunks until the entry refers to them. */
    private CompletionStage<Memories.Checkpoint> checkpoint(String vm, String requested) {
        return catalog().current().thenCompose(picture -> {
            ResolvedSpec spec = requirePersistent(picture, vm);
            MemoryCheckpoints existing = MemoryCheckpoints.of(picture, spec);
            String name = requested == null ? existing.nextName() : requested;
            existing.requireAddable(name);
            String created = Instant.now().toString();
            return askHost(spec, Verb.STORE)
                    .thenCompose(response -> MemoryEntry.update(catalog(), spec, entry -> {
                        new MemoryCheckpoints(vm, entry.checkpoints()).requireAddable(name);
                        return entry.withCheckpoint(name, new MemoryEntry.Checkpoint(response.stored(), created, null));
                    }))
                    .thenApply(entry -> new Memories.Checkpoint(name, created, null));
        });
    }

    private CompletionStage<Named> removeCheckpoint(String vm, String name) {
        return catalog().current().thenCompose(picture -> {
            ResolvedSpec spec = requirePersistent(picture, vm);
            MemoryCheckpoints.of(picture, spec).require(name);
            return MemoryEntry.update(catalog(), spec, entry -> entry.withCheckpoint(name, null))
                    .thenApply(entry -> new Named(name));
        });
    }

    private CompletionStage<Memories.RolledBack> rollBack(String vm, Memories.Rollback request) {
        return catalog().current().thenCompose(picture -> {
            ResolvedSpec spec = requirePersistent(picture, vm);
            requireRebootable(picture, vm);
            String name = request.checkpoint() == null
                    ? MemoryCheckpoints.of(picture, spec).newest()
                    : request.checkpoint();
            return isRunning(vm).thenCompose(running -> setNext(spec, name, request.acceptOlder())
                    .thenCompose(entry -> running ? reboot(spec, name) : CompletableFuture.<Void>completedStage(null))
                    .thenApply(done -> new Memories.RolledBack(vm, name, running)));
        });
    }

    private static void requireRebootable(Picture picture, String vm) {
        picture.requireAlive(vm);
        if (picture.vms().get(vm).passing() != null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot roll back VM " + vm
                            + ": it was started with --rm, so stopping it for the rollback would remove it. Use a VM without --rm");
        }
        if (picture.goingTo(vm).isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot roll back VM " + vm + ": it is migrating. Try again when the migration has finished");
        }
    }

    /** Fails unless the VM is either running or stopped. */
    private CompletionStage<Boolean> isRunning(String vm) {
        return vms.get(vm).thenApply(details -> switch (details.vm().state()) {
            case "running", "paused", "sleeping" -> true;
            case "stopped", "ended", "failed" -> false;
            default ->
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot roll back VM " + vm + ": its state is "
                                + details.vm().state() + ". Try again when it is running or stopped");
        });
    }

    private CompletionStage<MemoryEntry> setNext(ResolvedSpec vm, String checkpoint, boolean acceptOlder) {
        return MemoryEntry.update(catalog(), vm, entry -> {
            StoredSave save = new MemoryCheckpoints(vm.name(), entry.checkpoints()).require(checkpoint);
            return entry.withNext(acceptOlder ? new StoredSave(save.manifest(), save.key(), 0, save.approved()) : save);
        });
    }

    private CompletionStage<Void> reboot(ResolvedSpec vm, String checkpoint) {
        return vms.reboot(vm.name())
                .exceptionally(failure -> {
                    VmReply cause = HostDesk.failed(vm.name(), failure);
                    throw new ClusterException(
                            cause.code(),
                            "cannot reboot VM " + vm.name() + " for the rollback: " + cause.message()
                                    + ". The VM receives checkpoint " + checkpoint + " at its next start");
                })
                .thenCompose(started -> askHost(vm, Verb.SHOW))
                .thenAccept(response -> {
                    MemoryStatus status = response.status();
                    if (Set.of("rejected", "withheld").contains(status.restored())) {
                        throw new ClusterException(
                                ErrorCode.REFUSED,
                                "VM " + vm.name() + " rebooted with empty regions, because checkpoint " + checkpoint
                                        + " was " + status.restored() + ": " + MemoryViews.printable(status.reason())
                                        + ". See 'stardust memory checkpoints " + vm.name() + "'");
                    }
                });
    }
}
