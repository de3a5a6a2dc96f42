package dev.stardust.ops.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Guests.Copy;
import dev.stardust.ops.resource.Guests.Input;
import dev.stardust.ops.resource.Guests.Log;
import dev.stardust.ops.resource.Guests.Order;
import dev.stardust.ops.resource.Guests.Output;
import dev.stardust.ops.resource.Guests.Part;
import dev.stardust.ops.resource.Guests.Printed;
import dev.stardust.ops.resource.Guests.Step;
import dev.stardust.ops.resource.Guests.Typed;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.PlainBytes;
import dev.stardust.vm.actor.ConsolePart;
import dev.stardust.vm.actor.CopyOrder;
import dev.stardust.vm.actor.CopyPart;
import dev.stardust.vm.actor.CopyStep;
import dev.stardust.vm.actor.GuestInput;
import dev.stardust.vm.actor.GuestOrder;
import dev.stardust.vm.actor.GuestPart;
import dev.stardust.vm.actor.GuestRequest;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.LogPart;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.spec.Signals;
import java.io.ByteArrayOutputStream;
import java.time.Duration;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Handles the API requests that access a guest (logs, console, commands, signals and file copies), by forwarding them
 * to the VM's host.
 */
final class GuestRoutes {
    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final int MAX_KNOWN = 1_024;

    /** The payload limit of a message between hosts. */
    private static final int MAX_PART_BYTES = 64 << 10;

    /** The payload limit of a request or response with a binary body. */
    private static final int MAX_PLAIN_BYTES = 1 << 20;

    private static final int MAX_TERMINAL = 0xffff;
    private static final int MAX_SIGNAL = 64;
    private static final byte[] NOTHING = {};

    private final Supplier<Member> node;

    /** Caches the host of each session and copy, which never changes. The least recently used entries are evicted. */
    private final Map<String, String> hosts = new LinkedHashMap<>(16, 0.75f, true) {
        private static final long serialVersionUID = 1;

        @Override
        protected boolean removeEldestEntry(Map.Entry<String, String> eldest) {
            return size() > MAX_KNOWN;
        }
    };

    GuestRoutes(Supplier<Member> node) {
        this.node = node;
    }

    void addTo(Routes routes) {
        routes.on(Guests.LOG, call -> log(call.word("vm"), call.number("offset")))
                .on(Guests.SEEK_LOG, call -> seekLog(call.word("vm"), call.number("sinceMs")))
                .on(Guests.CONSOLE, call -> console(call.word("vm"), call.body()))
                .on(Guests.BEGIN, call -> begin(call.word("vm"), call.body()))
                .on(Guests.INPUT, call -> write(call.word("vm"), call.word("session"), input(call.body()), 0))
                .on(Guests.OUTPUT, call -> read(call.word("vm"), call.word("session"), call.is(PlainBytes.TYPE)))
                .on(Guests.SIGNAL, call -> signal(call.word("vm"), call.body().signal(), RequestAudit.caller(call)))
                .on(Guests.COPY, call -> copy(call.word("vm"), call.body()))
                .on(Guests.STEP, call -> step(call.word("vm"), call.word("copy"), call.body()));
    }

    private CompletionStage<Log> log(String vm, long offset) {
        return node.get()
                .<LogPart>askHostOf(
                        vm,
                        TIMEOUT,
                        "reading the log of " + vm,
                        replyTo -> new GuestRequest.ReadLog(vm, offset, replyTo))
                .thenApply(part -> {
                    requireNone(part.error(), ErrorCode.INTERNAL);
                    return new Log(part.data(), part.next(), part.more());
                });
    }

    private CompletionStage<Log> seekLog(String vm, long sinceMs) {
        node.get().catalog().now().requireLevel(HostEntry.VM_TRACKING_LEVEL); // An older host would ignore the time.
        return node.get()
                .<LogPart>askHostOf(
                        vm,
                        TIMEOUT,
                        "reading the log of " + vm,
                        replyTo -> new GuestRequest.ReadLog(vm, 0, sinceMs, replyTo))
                .thenApply(part -> {
                    requireNone(part.error(), ErrorCode.REFUSED);
                    return new Log(NOTHING, part.next(), false);
                });
    }

    private static void requireNone(String error, ErrorCode code) {
        if (!error.isEmpty()) {
            throw new ClusterException(code, error);
        }
    }

    private CompletionStage<Printed> console(String vm, Typed typed) {
        return node.get()
                .<ConsolePart>askHostOf(
                        vm,
                        TIMEOUT,
                        "accessing the console of " + vm,
                        replyTo -> new GuestRequest.AtConsole(
                                vm,
                                typed.session(),
                                typed.serial(),
                                typed.input() == null ? NOTHING : typed.input(),
                                typed.columns(),
                                typed.rows(),
                                replyTo))
                .thenApply(part -> {
                    requireNone(part.error(), ErrorCode.REFUSED);
                    return new Printed(part.data(), part.taken(), part.sized(), part.ended());
                });
    }

    private CompletionStage<Output> begin(String vm, Order order) {
        requireTerminal(order.columns(), order.rows());
        GuestOrder wanted = new GuestOrder(
                order.command() == null ? List.of() : order.command(),
                order.env() == null ? Map.of() : order.env(),
                order.workdir(),
                order.user(),
                order.columns(),
                order.rows(),
                order.stdin(),
                order.expected());
        return this.<GuestPart>ask(
                        vm,
                        order.session(),
                        "starting a command in " + vm,
                        replyTo -> new GuestRequest.BeginInGuest(vm, order.session(), wanted, replyTo))
                .thenApply(part -> describe(vm, order.session(), part, 0));
    }

    /** Attaches to the VM's main command only for as long as it takes to send the signal. */
    private CompletionStage<Named> signal(String vm, String text, String client) {
        int number = Signals.number(text)
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.USAGE,
                        "invalid signal '" + text + "': use a name such as TERM or a number such as 15"));
        String session = UUID.randomUUID().toString();
        return begin(vm, new Order(session, null, null, null, null, 0, 0, false, false))
                .thenCompose(begun -> begun.ended() ? CompletableFuture.completedFuture(begun) : started(vm, session))
                .thenCompose(running -> {
                    if (running.ended()) {
                        throw new ClusterException(
                                ErrorCode.CONFLICT,
                                "cannot send the signal: the main command of VM " + vm + " is not running"
                                        + (running.error().isEmpty() ? "" : ": " + running.error()));
                    }
                    GuestInput signal = input(Input.ofSignal(number));
                    String sender = client.isEmpty() ? "a client" : client;
                    return this.<GuestPart>ask(
                            vm,
                            session,
                            "sending a signal to " + vm,
                            replyTo -> new GuestRequest.AtGuest(vm, session, signal, sender, replyTo));
                })
                .thenCompose(sent -> write(vm, session, input(Input.LEAVE), 0))
                .thenApply(left -> new Named(vm));
    }

    private CompletionStage<Output> started(String vm, String session) {
        return read(vm, session, false)
                .thenCompose(part -> part.started() || part.ended()
                        ? CompletableFuture.completedFuture(part)
                        : started(vm, session));
    }

    private static GuestInput input(Input input) {
        requireTerminal(input.columns(), input.rows());
        requireWithin("signal", input.signal(), MAX_SIGNAL);
        return new GuestInput(
                part("input", input.input(), MAX_PLAIN_BYTES),
                input.end(),
                input.signal(),
                input.columns(),
                input.rows(),
                input.leave());
    }

    private static void requireTerminal(int columns, int rows) {
        requireWithin("columns", columns, MAX_TERMINAL);
        requireWithin("rows", rows, MAX_TERMINAL);
    }

    private static void requireWithin(String field, int number, int most) {
        if (number < 0 || number > most) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the request field '" + field + "' must be from 0 to " + most + ", not " + number);
        }
    }

    private static byte[] part(String field, byte[] bytes, int most) {
        if (bytes != null && bytes.length > most) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the request field '" + field + "' has more than " + most + " bytes");
        }
        return bytes == null ? NOTHING : bytes;
    }

    private CompletionStage<GuestPart> atGuest(String vm, String session, GuestInput input) {
        return ask(
                vm,
                session,
                "communicating with a command in " + vm,
                replyTo -> new GuestRequest.AtGuest(vm, session, input, replyTo));
    }

    /**
     * Forwards the input from offset {@code from}, one message at a time, until the guest accepts only part of a
     * message.
     */
    private CompletionStage<Output> write(String vm, String session, GuestInput input, int from) {
        byte[] bytes = input.bytes();
        int to = Math.min(bytes.length, from + MAX_PART_BYTES);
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
    private CompletionStage<Output> read(String vm, String session, boolean much) {
        return atGuest(vm, session, null)
                .thenCompose(part -> much && part.more()
                        ? readOn(vm, session, part, new ByteArrayOutputStream())
                        : CompletableFuture.completedFuture(part))
                .thenApply(part -> describe(vm, session, part, 0));
    }

    private CompletionStage<GuestPart> readOn(String vm, String session, GuestPart part, ByteArrayOutputStream all) {
        all.writeBytes(part.data());
        return part.more() && all.size() <= MAX_PLAIN_BYTES - MAX_PART_BYTES
                ? atGuest(vm, session, null).thenCompose(next -> readOn(vm, session, next, all))
                : CompletableFuture.completedFuture(part.with(all.toByteArray()));
    }

    private Output describe(String vm, String session, GuestPart part, int taken) {
        if (part.ended()) {
            synchronized (hosts) {
                hosts.remove(vm + "/" + session);
            }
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

    private CompletionStage<Part> copy(String vm, Copy copy) {
        if (!copy.path().startsWith("/") || copy.path().indexOf(0) >= 0) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "the path in the guest must be absolute, such as /etc/hosts, not '" + copy.path() + "'");
        }
        CopyOrder order = new CopyOrder(
                copy.toGuest(),
                copy.path(),
                copy.source() == null ? "" : copy.source(),
                copy.size(),
                copy.mode(),
                copy.modifiedMs());
        return this.<CopyPart>ask(
                        vm,
                        copy.copy(),
                        "starting a file copy with " + vm,
                        replyTo -> new GuestRequest.BeginCopy(vm, copy.copy(), order, replyTo))
                .thenApply(GuestRoutes::describe);
    }

    private CompletionStage<Part> step(String vm, String copy, Step step) {
        CopyStep.What what;
        try {
            what = CopyStep.What.valueOf(step.step().toUpperCase(Locale.ROOT));
        } catch (IllegalArgumentException e) {
            throw new ClusterException(ErrorCode.USAGE, "the request field 'step' must be put, finish, get or leave");
        }
        CopyStep next = new CopyStep(what, step.offset(), part("data", step.data(), MAX_PART_BYTES));
        return this.<CopyPart>ask(
                        vm,
                        copy,
                        "copying a file to or from " + vm,
                        replyTo -> new GuestRequest.AtCopy(vm, copy, next, replyTo))
                .thenApply(GuestRoutes::describe);
    }

    private static Part describe(CopyPart part) {
        requireNone(part.error(), ErrorCode.REFUSED);
        return new Part(part.data(), part.offset(), part.sizeBytes(), part.mode(), part.done());
    }

    private <R> CompletionStage<R> ask(
            String vm, String id, String what, Function<ActorRef<R>, HostActor.Command> message) {
        Member member = node.get();
        return hostOf(member, vm, id).thenCompose(host -> member.hostDesk().ask(host, TIMEOUT, what, message));
    }

    private CompletionStage<String> hostOf(Member member, String vm, String id) {
        synchronized (hosts) {
            String known = hosts.get(vm + "/" + id);
            if (known != null) {
                return CompletableFuture.completedFuture(known);
            }
        }
        // Guests stay reachable without a quorum. The latest cluster state is only needed before rejecting a request.
        return member.catalog()
                .shown()
                .thenApply(picture -> picture.requireAlive(vm))
                .exceptionallyCompose(
                        refused -> member.catalog().current().thenApply(picture -> picture.requireAlive(vm)))
                .thenApply(host -> {
                    synchronized (hosts) {
                        hosts.put(vm + "/" + id, host);
                    }
                    return host;
                });
    }
}
