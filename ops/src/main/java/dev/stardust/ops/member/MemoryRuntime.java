package dev.stardust.ops.member;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.scheduler.load.CpuPublisher;
import dev.stardust.scheduler.pressure.PressureHost;
import dev.stardust.scheduler.pressure.PressureMonitor;
import dev.stardust.scheduler.pressure.UsePublisher;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.catalog.ClusterSetting;
import dev.stardust.vm.memory.Ksm;
import dev.stardust.vm.memory.MemoryMeter;
import dev.stardust.vm.memory.VmMemory;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.Collectors;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/**
 * Starts the components that watch a host's memory and CPUs, and reports its VMs' memory at {@code /user/memory}.
 *
 * <p>Internal: not part of the supported API.
 */
public final class MemoryRuntime {
    private static final String NAME = "memory";
    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final long KSM_POLL_MS = 1_000;

    /** This many VMs always fit in one message. */
    private static final int VMS_PER_PAGE = 1_000;

    /** Requests the VMs whose names follow {@code after}. */
    record Query(String after, ActorRef<Page> replyTo) implements ClusterMessage {}

    record Page(Map<String, VmMemory> vms) implements ClusterMessage {}

    private final Member member;
    private final MemoryMeter meter;
    private final LoadRecorder recorder;
    private final VmRuntime vms;
    private volatile ActorRef<HostActor.Command> hostActor;
    private volatile PressureMonitor pressure;
    private boolean ksmOn;

    MemoryRuntime(Member member, VmRuntime vms) {
        this.member = member;
        this.vms = vms;
        meter = new MemoryMeter(vms.workers());
        recorder = new LoadRecorder(member, vms.workers(), meter);
    }

    void spawn(ActorContext<?> context, ActorRef<HostActor.Command> host) {
        hostActor = host;
        context.spawn(recorder.behavior(), LoadRecorder.NAME);
        context.spawn(
                Behaviors.<Query>receiveMessage(query -> {
                    var unused = member.withFiles(() -> page(query.after())).thenAccept(query.replyTo()::tell);
                    return Behaviors.same();
                }),
                NAME);
    }

    /** Call it after {@link #spawn}. */
    void start(Components components) throws IOException {
        if (HostSystem.IS_LINUX) {
            PressureHost host = new PressureHost(
                    member.identity().hostId(),
                    member.catalog(),
                    member.hostDesk(),
                    message -> hostActor.tell(message),
                    member.leader(),
                    vms.workers(),
                    member.keepers().events(),
                    new HostCaches(member, vms));
            pressure = components.add(
                    new PressureMonitor(host, meter, vms.drivers().admission()));
            components.add(recorder).start();
            components.add(new CpuPublisher(member.identity().hostId(), member.catalog(), vms.workers()));
        }
        Lane lane = Background.shared().lane("ksm");
        components.add(lane::shutdownNow);
        lane.every(KSM_POLL_MS, "starting KSM", this::followKsmSetting);
        components.add(new UsePublisher(
                member.identity().hostId(), member.catalog(), member.hostDesk(), meter, this::shortage));
    }

    private void followKsmSetting() {
        boolean on = ClusterSetting.KSM.isOn(member.catalog().now());
        if (on && !ksmOn) {
            member.keepers().events().add("cluster", "", Ksm.start());
        }
        ksmOn = on;
    }

    /** Returns why this host is short of memory, or an empty text. */
    public String shortage() {
        return pressure == null ? "" : pressure.shortage();
    }

    /** Measures this host. Blocks briefly. */
    public MemoryMeter.Sample measure() {
        return meter.measureAll();
    }

    private Page page(String after) {
        return new Page(new TreeMap<>(measure().vms())
                .tailMap(after, false).entrySet().stream()
                        .limit(VMS_PER_PAGE)
                        .collect(Collectors.toMap(Map.Entry::getKey, Map.Entry::getValue)));
    }

    /** Returns the memory of any host's VMs, by name. */
    public CompletionStage<Map<String, VmMemory>> ofHost(String host) {
        return read(host, new TreeMap<>());
    }

    private CompletionStage<Map<String, VmMemory>> read(String host, NavigableMap<String, VmMemory> known) {
        return member.hosts()
                .<Query, Page>ask(
                        host,
                        NAME,
                        TIMEOUT,
                        "measuring memory",
                        replyTo -> new Query(known.isEmpty() ? "" : known.lastKey(), replyTo))
                .thenCompose(page -> {
                    known.putAll(page.vms());
                    return page.vms().size() < VMS_PER_PAGE
                            ? CompletableFuture.completedStage(known)
                            : read(host, known);
                });
    }
}
