package dev.stardust.ops.workload.guest;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.resource.Guests.Input;
import dev.stardust.ops.resource.Guests.Order;
import dev.stardust.ops.resource.Guests.Output;
import dev.stardust.ops.resource.Named;
import dev.stardust.vm.host.ExecOutput;
import dev.stardust.vm.host.ExecRequest;
import dev.stardust.vm.host.GuestInput;
import dev.stardust.vm.host.GuestRequest;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.spec.Signals;
import java.io.ByteArrayOutputStream;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;

/** Runs commands in a guest, forwards their input and output, and sends signals. */
public record GuestCommands(GuestSessions sessions) {
    /** Shorter than the API server's timeout for a response. */
    private static final RetryPolicy DURING_MIGRATION = RetryPolicy.POLL.withinSeconds(45);

    /** A request for output waits about a second, like one for a command that prints nothing. */
    private static final RetryPolicy OUTPUT_DURING_MIGRATION = RetryPolicy.POLL.withinSeconds(1);

    public CompletionStage<Output> begin(String vm, Order order) {
        GuestInputs.requireTerminal(order.columns(), order.rows());
        ExecRequest wanted = new ExecRequest(
                order.command() == null ? List.of() : order.command(),
                order.env() == null ? Map.of() : order.env(),
                order.workdir(),
                order.user(),
                order.columns(),
                order.rows(),
                order.stdin(),
                order.expected());
        return sessions.follow(
                        DURING_MIGRATION,
                        vm,
                        order.session(),
                        "starting a command in " + vm,
                        replyTo -> new GuestRequest.StartExec(vm, order.session(), wanted, replyTo))
                .thenApply(part -> describe(vm, order.session(), part, 0));
    }

    /** Attaches to the VM's main command only for as long as it takes to send the signal. */
    public CompletionStage<Named> signal(String vm, String text, String client) {
        int number = Signals.number(text)
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.USAGE,
                        "invalid signal '" + text + "': use a name such as TERM or a number such as 15"));
        String session = UUID.randomUUID().toString();
        return sessions.isHeld(vm, session)
                .thenCompose(held -> {
                    if (held) {
                        throw new ClusterException(
                                ErrorCode.CONFLICT,
                                "cannot send the signal: the main command of VM " + vm
                                        + " is held. Release or stop the VM");
                    }
                    return begin(vm, new Order(session, null, null, null, null, 0, 0, false, false));
                })
                .thenCompose(begun -> begun.ended() ? CompletableFuture.completedFuture(begun) : started(vm, session))
                .thenCompose(running -> {
                    if (running.ended()) {
                        throw new ClusterException(
                                ErrorCode.CONFLICT,
                                "cannot send the signal: the main command of VM " + vm + " is not running"
                                        + (running.error().isEmpty() ? "" : ": " + running.error()));
                    }
                    GuestInput signal = GuestInputs.input(Input.ofSignal(number));
                    String sender = client.isEmpty() ? "a client" : client;
                    return send(
                            vm,
                            session,
                            replyTo -> new GuestRequest.ExecExchange(vm, session, signal, sender, replyTo));
                })
                .thenCompose(sent -> write(vm, session, GuestInputs.input(Input.LEAVE), 0))
                .thenApply(left -> new Named(vm));
    }

    private CompletionStage<Output> started(String vm, String session) {
        return read(vm, session, false)
                .thenCompose(part -> part.started() || part.ended()
                        ? CompletableFuture.completedFuture(part)
                        : started(vm, session));
    }

    private CompletionStage<ExecOutput> atGuest(String vm, String session, GuestInput input) {
        return send(vm, session, replyTo -> new GuestRequest.ExecExchange(vm, session, input, replyTo));
    }

    /** Giving up is an error, because clients take {@code ended} to mean that the command needs no more input. */
    private CompletionStage<ExecOutput> send(
            String vm, String session, Function<ActorRef<ExecOutput>, HostActor.Command> message) {
        return sessions.follow(DURING_MIGRATION, vm, session, communicating(vm), message)
                .thenApply(part -> {
                    if (part.moving()) {
                        throw new ClusterException(
                                ErrorCode.TIMEOUT, "cannot reach the command in VM " + vm + ": " + part.error());
                    }
                    return part;
                });
    }

    private CompletionStage<ExecOutput> fetch(String vm, String session) {
        return sessions.follow(
                        OUTPUT_DURING_MIGRATION,
                        vm,
                        session,
                        communicating(vm),
                        replyTo -> new GuestRequest.ExecExchange(vm, session, null, replyTo))
                .thenApply(part -> part.moving()
                        ? new ExecOutput(GuestInputs.NOTHING, false, 0, true, false, 0, "", false)
                        : part);
    }

    private static String communicating(String vm) {
        return "communicating with a command in " + vm;
    }

    /**
     * Forwards the input from offset {@code from}, one message at a time, until the guest accepts only part of a
     * message.
     */
    public CompletionStage<Output> write(String vm, String session, GuestInput input, int from) {
        byte[] bytes = input.bytes();
        int to = Math.min(bytes.length, from + GuestInputs.MAX_PART_BYTES);
        byte[] piece = Arrays.copyOfRange(bytes, from, to);
        if (to == bytes.length) {
            GuestInput last =
                    new GuestInput(piece, input.end(), input.signal(), input.columns(), input.rows(), input.leave());
            return atGuest(vm, session, last).thenApply(part -> describe(vm, session, part, from));
        }
        return atGuest(vm, session, new GuestInput(piece, false, 0, 0, 0, false))
                .thenCompose(part -> part.ended() || part.taken() < piece.length
                        ? CompletableFuture.completedFuture(describe(vm, session, part, from))
                        : write(vm, session, input, to));
    }

    /** Reads a command's output. With {@code much}, keeps reading while more is available and fits in the response. */
    public CompletionStage<Output> read(String vm, String session, boolean much) {
        return fetch(vm, session)
                .thenCompose(part -> much && part.more()
                        ? readOn(vm, session, part, new ByteArrayOutputStream())
                        : CompletableFuture.completedFuture(part))
                .thenApply(part -> describe(vm, session, part, 0));
    }

    private CompletionStage<ExecOutput> readOn(String vm, String session, ExecOutput part, ByteArrayOutputStream all) {
        all.writeBytes(part.data());
        return part.more() && all.size() <= GuestInputs.MAX_PLAIN_BYTES - GuestInputs.MAX_PART_BYTES
                ? fetch(vm, session)
                        .thenCompose(next -> next.data().length == 0 && !next.ended()
                                ? CompletableFuture.completedFuture(
                                        part.with(all.toByteArray())) // The VM is migrating.
                                : readOn(vm, session, next, all))
                : CompletableFuture.completedFuture(part.with(all.toByteArray()));
    }

    private Output describe(String vm, String session, ExecOutput part, int taken) {
        if (part.ended()) {
            sessions.forget(vm, session);
        }
        return new Output(
                part.data(),
                part.errors(),
                taken + part.taken(),
                part.started(),
                part.ended(),
                part.code(),
                part.error());
    }
}
