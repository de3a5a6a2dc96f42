package dev.stardust.ops.workload.guest;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.host.VmClient;
import dev.stardust.ops.resource.Guests.Log;
import dev.stardust.ops.resource.Guests.Printed;
import dev.stardust.ops.resource.Guests.Typed;
import dev.stardust.vm.host.ConsoleOutput;
import dev.stardust.vm.host.GuestRequest;
import dev.stardust.vm.host.LogOutput;
import dev.stardust.vm.state.StateCache;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Reads a guest's log, and exchanges bytes with its console. */
public record GuestConsole(Supplier<StateCache> stateCache, Supplier<VmClient> vmClient) {
    public CompletionStage<Log> log(String vm, long offset, boolean timed) {
        return vmClient.get()
                .<LogOutput>ask(
                        vm,
                        GuestSessions.TIMEOUT,
                        "reading the log of " + vm,
                        replyTo -> new GuestRequest.ReadLog(vm, offset, null, replyTo, timed ? true : null))
                .thenApply(part -> {
                    GuestSessions.requireNone(part.error(), ErrorCode.INTERNAL);
                    return new Log(part.data(), part.next(), part.more());
                });
    }

    public CompletionStage<Log> seekLog(String vm, long sinceMs) {
        return vmClient.get()
                .<LogOutput>ask(
                        vm,
                        GuestSessions.TIMEOUT,
                        "reading the log of " + vm,
                        replyTo -> new GuestRequest.ReadLog(vm, 0, sinceMs, replyTo))
                .thenApply(part -> {
                    GuestSessions.requireNone(part.error(), ErrorCode.REFUSED);
                    return new Log(GuestInputs.NOTHING, part.next(), false);
                });
    }

    public CompletionStage<Printed> console(String vm, Typed typed) {
        return vmClient.get()
                .<ConsoleOutput>ask(
                        vm,
                        GuestSessions.TIMEOUT,
                        "accessing the console of " + vm,
                        replyTo -> new GuestRequest.ConsoleExchange(
                                vm,
                                typed.session(),
                                typed.serial(),
                                typed.input() == null ? GuestInputs.NOTHING : typed.input(),
                                typed.columns(),
                                typed.rows(),
                                replyTo))
                .thenApply(part -> {
                    GuestSessions.requireNone(part.error(), ErrorCode.REFUSED);
                    return new Printed(part.data(), part.taken(), part.sized(), part.ended());
                });
    }
}
