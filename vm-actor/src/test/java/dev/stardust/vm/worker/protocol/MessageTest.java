package dev.stardust.vm.worker.protocol;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.node.BooleanNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.node.TextNode;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DiskLimit;
import dev.stardust.vm.spec.device.Nic;
import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.Size;
import org.junit.jupiter.api.Test;

class MessageTest {
    private static final CreateMachine SPEC = CreateMachine.builder()
            .vm("web-1")
            .epoch(3)
            .memoryMib(256)
            .cpus(new Cpus(1, CpuTemplate.X86_64_V2))
            .boot(Boot.of("/k", "a=1"))
            .serialLog("/s")
            .disks(List.of(new DiskFiles("/e", "/d", "disk0", true, new DiskLimit(100, 0))))
            .devices(new Devices(
                    List.of(new Nic("tap0", null, "02:53:44:00:01:02", 1500, 100)),
                    Map.of("rng", BooleanNode.TRUE, "vsock", TextNode.valueOf("/v"), "cd", TextNode.valueOf("/c"))))
            .tag("INCOMING")
            .build();

    @Test
    void messagesRoundTrip() throws IOException {
        Message.Request request = new Message.Request(7, "create", WorkerCodec.toTree(SPEC));
        Message.Request read = (Message.Request) Message.decode(request.encode());
        assertEquals(7, read.id());
        assertEquals(SPEC, WorkerCodec.fromTree(read.body(), CreateMachine.class));

        MachineInfo info = new MachineInfo("a", 1, "t", Phase.FAILED, "why");
        Message.Event event =
                (Message.Event) Message.decode(new Message.Event("machine", WorkerCodec.toTree(info)).encode());
        assertEquals(info, WorkerCodec.fromTree(event.body(), MachineInfo.class));

        Message.Reply failed = (Message.Reply) Message.decode(
                new Message.Reply(9, null, new WorkerException(WorkerException.Code.CONFLICT, "no")).encode());
        assertEquals(WorkerException.Code.CONFLICT, failed.error().code());
        assertEquals("no", failed.error().getMessage());

        byte[] state = {0, -1, 5};
        Message.Reply saved = (Message.Reply)
                Message.decode(new Message.Reply(1, WorkerCodec.toTree(new Protocol.SavedState(state)), null).encode());
        assertTrue(Arrays.equals(
                state,
                WorkerCodec.fromTree(saved.body(), Protocol.SavedState.class).state()));
    }

    @Property(tries = 2000, seed = "1")
    void anyBytesGiveAMessageOrAnIoException(@ForAll @Size(min = 1, max = 200) byte[] bytes) {
        decode(bytes);
    }

    @Property(tries = 2000, seed = "1")
    void aDamagedRequestGivesAMessageOrAnIoException(
            @ForAll @IntRange(max = 255) int value, @ForAll @IntRange(max = 1000) int where) {
        byte[] bytes = new Message.Request(7, "create", WorkerCodec.toTree(SPEC)).encode();
        bytes[where % bytes.length] = (byte) value;
        decode(bytes);
    }

    private static void decode(byte[] bytes) {
        try {
            if (Message.decode(bytes) instanceof Message.Request request) {
                WorkerCodec.fromTree(request.body(), CreateMachine.class);
            }
        } catch (IOException | WorkerException e) {
            assertTrue(!e.toString().isEmpty());
        }
    }

    @Test
    void aFrameOfMillionsOfTinyTokensIsRefusedBeforeItFillsTheHeap() {
        byte[] bomb = new byte[Frames.MAX_LENGTH];
        bomb[0] = (byte) 0x9f; // an array of open length, then empty arrays
        Arrays.fill(bomb, 1, bomb.length, (byte) 0x80);
        assertThrows(IOException.class, () -> Message.decode(bomb));
        byte[] deep = new byte[100_000];
        Arrays.fill(deep, (byte) 0x81);
        assertThrows(IOException.class, () -> Message.decode(deep));
    }

    @Test
    void invalidBodyErrorNamesTheField() {
        ObjectNode body = JsonNodeFactory.instance.objectNode().put("vm", "a").put("epoch", "x");
        WorkerException e = assertThrows(WorkerException.class, () -> WorkerCodec.fromTree(body, Protocol.Vm.class));
        assertEquals(WorkerException.Code.BAD_REQUEST, e.code());
        ObjectNode extra = JsonNodeFactory.instance
                .objectNode()
                .put("vm", "a")
                .put("epoch", 1)
                .put("other", 1);
        assertTrue(assertThrows(WorkerException.class, () -> WorkerCodec.fromTree(extra, Protocol.Vm.class))
                .getMessage()
                .contains("other"));
    }
}
