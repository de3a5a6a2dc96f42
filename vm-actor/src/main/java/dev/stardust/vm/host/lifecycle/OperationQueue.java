package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.lifecycle.OperationTable.Rule;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The running and waiting operations of one VM. Each new operation is compared with all earlier ones, as {@link
 * OperationTable} prescribes. Confined to the thread of its {@link VmActor}.
 */
final class OperationQueue {
    private static final Logger LOG = LoggerFactory.getLogger(OperationQueue.class);

    private record Waiting(Operation operation, long sinceNs) {}

    private final String vm;
    private final LongSupplier clockNs;
    private final List<Operation> running = new ArrayList<>();
    private final List<Waiting> waiting = new ArrayList<>();
    /** The running operation that the VM's state stands for, or null. */
    private Operation ofState;

    OperationQueue(String vm, LongSupplier clockNs) {
        this.vm = vm;
        this.clockNs = clockNs;
    }

    /** Adds an operation. The next {@link #dispatch} decides about it. */
    void submit(Operation operation) {
        waiting.add(new Waiting(operation, clockNs.getAsLong()));
    }

    /** Adds an operation that is in progress already. */
    Operation adopt(OperationKind kind) {
        Operation operation = Operation.lasting(kind, refusal -> {}, self -> {});
        running.add(operation);
        return operation;
    }

    void finish(Operation operation) {
        running.remove(operation);
        operation.end();
    }

    /**
     * Keeps an operation running for as long as the VM is starting, stopping, migrating or being removed. Guests and
     * migrations also cause these states, without a request.
     */
    void follow(VmState state) {
        OperationKind kind = OperationKind.during(state);
        if (ofState != null && ofState.kind() != kind) {
            finish(ofState);
            ofState = null;
        }
        if (ofState == null && kind != null) {
            ofState = adopt(kind);
        }
    }

    /** Returns the operation that the VM's state stands for. */
    Optional<Operation> ofState() {
        return Optional.ofNullable(ofState);
    }

    /** Starts, cancels and refuses operations until only those remain that must wait. */
    void dispatch() {
        int position = 0;
        while (position < waiting.size()) {
            position = advance(position) ? 0 : position + 1;
        }
    }

    /** Decides about one waiting operation. Returns whether the queue has changed. */
    private boolean advance(int position) {
        Waiting entry = waiting.get(position);
        Operation second = entry.operation();
        List<Operation> earlier = all().limit(running.size() + (long) position).toList();
        for (Operation first : earlier) {
            if (isRefused(first, entry)) {
                refuse(second, "it is " + first.activity() + ". Try again when that has finished");
                return true;
            }
        }
        boolean waits = false;
        for (Operation first : earlier) {
            Rule rule = OperationTable.rule(first.kind(), second.kind());
            if (rule == Rule.CANCELS && !first.isCancelled()) {
                cancel(first, second.kind());
                return true;
            }
            waits |= blocks(first, second);
        }
        if (waits) {
            return false;
        }
        Operation prerequisite = second.prerequisite();
        if (prerequisite == null) {
            waiting.remove(position);
            start(second);
        } else {
            waiting.add(position, new Waiting(prerequisite, clockNs.getAsLong()));
        }
        return true;
    }

    /** A cancelled operation is about to end, so it is worth waiting for. */
    private boolean isRefused(Operation first, Waiting entry) {
        Operation second = entry.operation();
        Rule rule = OperationTable.rule(first.kind(), second.kind());
        if (second.isBackground()
                ? rule == Rule.REFUSED || rule == Rule.WAITS
                : rule == Rule.REFUSED && !first.isCancelled()) {
            return true;
        }
        return blocks(first, second)
                && OperationTable.waitLimit(first.kind(), second.kind())
                        .filter(limit -> clockNs.getAsLong() - entry.sinceNs() >= limit.toNanos())
                        .isPresent();
    }

    private static boolean blocks(Operation first, Operation second) {
        Rule rule = OperationTable.rule(first.kind(), second.kind());
        return rule != Rule.ALONGSIDE
                && !(rule == Rule.CANCELS && OperationTable.overtakes(first.kind(), second.kind()));
    }

    private void start(Operation operation) {
        running.add(operation);
        try {
            if (operation.run()) {
                finish(operation);
            }
        } catch (RuntimeException e) {
            if (!(e instanceof ClusterException)) {
                LOG.warn("{}unexpected error", operation.kind().cannot(vm), e);
            }
            finish(operation);
            operation.refuse(HostClient.failed(vm, e));
        }
    }

    private void cancel(Operation operation, OperationKind by) {
        operation.cancel(by);
        refuse(operation, operation.whyCancelled());
    }

    private void refuse(Operation operation, String why) {
        refuse(
                operation,
                VmReply.failed(vm, ErrorCode.CONFLICT, operation.kind().cannot(vm) + why));
    }

    /** Removes an operation that is still waiting. Does nothing to a running one. */
    void refuse(Operation operation, VmReply reason) {
        if (waiting.removeIf(entry -> entry.operation() == operation)) {
            operation.end();
            operation.refuse(reason);
        }
    }

    /** Refuses the waiting operations of these kinds. */
    void refuseAll(Predicate<OperationKind> kinds, VmReply reason) {
        List.copyOf(waiting).stream()
                .map(Waiting::operation)
                .filter(operation -> kinds.test(operation.kind()))
                .forEach(operation -> refuse(operation, reason));
    }

    /** Cancels the running operations of these kinds. Completes when they have ended. */
    CompletionStage<Void> cancelAll(Predicate<OperationKind> kinds, OperationKind by) {
        List<Operation> cancelled =
                running.stream().filter(one -> kinds.test(one.kind())).toList();
        cancelled.forEach(operation -> cancel(operation, by));
        return CompletableFuture.allOf(cancelled.stream()
                .map(operation -> operation.ended().toCompletableFuture())
                .toArray(CompletableFuture[]::new));
    }

    /** Returns whether an operation of one of these kinds is running or waiting. */
    boolean has(Predicate<OperationKind> kinds) {
        return all().map(Operation::kind).anyMatch(kinds);
    }

    boolean hasWaiting() {
        return !waiting.isEmpty();
    }

    /** Returns the operation to show in the VM's status. */
    Optional<Operation> shown() {
        return all().filter(Operation::isShown).findFirst();
    }

    private Stream<Operation> all() {
        return Stream.concat(running.stream(), waiting.stream().map(Waiting::operation));
    }
}
