package dev.stardust.ops.node;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.ops.api.BootRequest;
import dev.stardust.ops.api.ConsoleInput;
import dev.stardust.ops.api.ImageRequest;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.KernelRequest;
import dev.stardust.ops.api.NodeOperations;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.actor.CopyOrder;
import dev.stardust.vm.actor.CopyStep;
import dev.stardust.vm.actor.GuestInput;
import dev.stardust.vm.actor.GuestOrder;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/** Covers the methods that {@link OperationsProgram} cannot call without a Linux guest or a kernel. */
@SuppressWarnings("deprecation")
class OperationsAdapterTest {
    @Test
    void eachMethodSendsItsArgumentsToItsOperation() {
        Job job = new Job("job");
        byte[] bytes = {1};
        BootRequest boot = new BootRequest(BootRequest.Mode.WANTED, "k", null, null, "agent", null, List.of("sh"));
        assertSends(node -> node.join("a:1"), Nodes.JOIN, "{'member':'a:1'} {}");
        assertSends(
                node -> node.admit(Api.JSON
                        .createObjectNode()
                        .put("host", "h")
                        .put("name", "n")
                        .put("raft", "a:2")),
                Nodes.ADMIT,
                "{'host':'h','name':'n','raft':'a:2'} {}");
        assertSends(
                node -> node.importImage(new ImageRequest("i", Path.of("/f"), boot), job),
                Images.IMPORT,
                "{'name':'i','path':'/f','boot':{'mode':'wanted','kernel':'k','init':'agent','command':['sh']}} {}");
        assertSends(node -> node.kernels(), Images.KERNELS, "null {}");
        assertSends(
                node -> node.importKernel(new KernelRequest(null, Path.of("/k"), Path.of("/m")), job),
                Images.IMPORT_KERNEL,
                "{'path':'/k','modules':'/m'} {}");
        assertSends(node -> node.setDefaultKernel("k"), Images.SET_DEFAULT_KERNEL, "null {kernel=[k]}");
        assertSends(node -> node.removeKernel("k", true), Images.REMOVE_KERNEL, "null {force=[true], kernel=[k]}");
        assertSends(node -> node.bases(), Images.BASES, "null {}");
        assertSends(
                node -> node.saveBase("b", "v", "ready"), Images.SAVE_BASE, "{'name':'b','vm':'v','when':'ready'} {}");
        assertSends(node -> node.devices("v"), Vms.DEVICES, "null {vm=[v]}");
        assertSends(node -> node.start("v"), Vms.START, "null {vm=[v]}");
        assertSends(node -> node.shutDown("v"), Vms.SHUT_DOWN, "null {vm=[v]}");
        assertSends(node -> node.pressPowerButton("v"), Vms.POWER_BUTTON, "null {vm=[v]}");
        assertSends(node -> node.setBalloon("v", "8MiB"), Vms.BALLOON, "{'target':'8MiB'} {vm=[v]}");
        assertSends(node -> node.log("v", 9), Guests.LOG, "null {offset=[9], vm=[v]}");
        assertSends(
                node -> node.console("v", new ConsoleInput("s", true, bytes, 80, 24)),
                Guests.CONSOLE,
                "{'session':'s','serial':true,'input':'AQ==','columns':80,'rows':24} {vm=[v]}");
        assertSends(
                node -> node.beginInGuest(
                        "v", "s", new GuestOrder(List.of("ls"), Map.of("A", "1"), "/d", "u", 80, 24, true, false)),
                Guests.BEGIN,
                "{'session':'s','command':['ls'],'env':{'A':'1'},'workdir':'/d','user':'u','columns':80,'rows':24,'stdin':true,'expected':false} {vm=[v]}");
        assertSends(
                node -> node.putToGuest("v", "s", new GuestInput(bytes, true, 15, 80, 24, false)),
                Guests.INPUT,
                "{'input':'AQ==','end':true,'signal':15,'columns':80,'rows':24,'leave':false} {session=[s], vm=[v]}");
        assertSends(node -> node.fetchFromGuest("v", "s"), Guests.OUTPUT, "null {session=[s], vm=[v]}");
        assertSends(
                node -> node.beginCopy("v", "c", new CopyOrder(true, "/p", "from", 3, 420, 5)),
                Guests.COPY,
                "{'copy':'c','toGuest':true,'path':'/p','source':'from','size':3,'mode':420,'modifiedMs':5} {vm=[v]}");
        assertSends(
                node -> node.copy("v", "c", new CopyStep(CopyStep.What.PUT, 2, bytes)),
                Guests.STEP,
                "{'step':'put','offset':2,'data':'AQ=='} {copy=[c], vm=[v]}");
    }

    private static <Q, A> void assertSends(Consumer<NodeOperations> method, Operation<Q, A> operation, String request) {
        List<String> sent = new ArrayList<>();
        Routes routes = new Routes().on(operation, call -> {
            sent.add(String.valueOf((Object) Api.JSON.valueToTree(call.body())).replace('"', '\'') + " "
                    + new TreeMap<>(call.words()));
            return CompletableFuture.completedStage(null);
        });
        method.accept(new OperationsAdapter(routes));
        assertEquals(List.of(request), sent);
    }
}
