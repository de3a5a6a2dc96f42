/**
 * Tests Stardust's VMM with unmodified Linux guests. On a host without hardware KVM, the tests run in a lab machine: a
 * QEMU that emulates an AMD CPU with virtualization.
 *
 * <p>{@code LinuxRun} builds the images and starts {@code LabMain}, in the lab machine or directly on the host. {@code
 * LabMain} runs the cases in {@code LinuxCases} and prints a {@code Marker} line for each. A case without a
 * marker has failed. Guest output is prefixed with "| ", so a guest cannot forge a marker. docs/internals/testing.md
 * describes how to run the tests.
 *
 * <p>Boots are slow, so cases share one guest, and two labs run at a time. Cases with a CD, their own root file system
 * or parts of a node get their own lab, and cases with two CPUs run last. A case times out after 150 s, unless it sets
 * another limit. A lab is killed after 2 min, plus the limit of its slowest case, plus 40 s per case.
 *
 * <p>To add a case:
 *
 * <ol>
 *   <li>Implement {@code LinuxCase} in the package {@code cases}. {@code LabContext} starts machines and cleans up, and
 *       {@code LabGuest} waits for the guest's output and exit.
 *   <li>Return the guest's busybox commands from {@code guestCommands()}. {@code load MODULE} loads a kernel module that
 *       {@code LabInitramfs.GUEST_MODULES} lists. The lab's own modules are in {@code LAB_MODULES}, and its libraries in
 *       {@code LabClassPath}.
 *   <li>Add a line to {@code LinuxCases}. The case runs in {@code soak tests}, or in every test run if
 *       {@code LinuxTest.USUAL} lists it.
 * </ol>
 *
 * <p>Pitfalls:
 *
 * <ul>
 *   <li>A JVM starts at least ten times slower than on the host, and runs compiled code at half the speed. Use few
 *       classes, few jars and one JVM for all cases.
 *   <li>A {@code ClassArchive} is valid only for the same runtime, the same relative class path, and the same sizes and
 *       times of the jars. {@code -Xlog:cds} and {@code -Xlog:class+path=info} show why an archive was not used. On JDK 17,
 *       the serial collector loads no heap objects from an archive.
 *   <li>The lab's kernel needs {@code tsc=reliable}. Otherwise it reads the time from the HPET, which costs an exit each
 *       time and can lose time on a busy host.
 *   <li>KVM must load after the kernel has refined the TSC's frequency, as in {@code load-modules.sh}. To reproduce the
 *       stall of guest timers, remove that wait and boot with a {@code tsc_early_khz} that is 0.1% too high.
 *   <li>The lab's CPU needs {@code xsave}, or KVM lacks {@code KVM_CAP_XCRS}. QEMU 7.2 does not notify KVM when a guest
 *       writes XCR0, so its guests boot with {@code noxsave}.
 *   <li>An emulated CPU occasionally keeps sleeping although its timer has fired. {@code LabWatchdog} wakes it.
 *   <li>With two CPUs, QEMU can run stale translations of code that the other CPU has changed, and Linux patches its own
 *       code. {@code -accel tcg,thread=single} does not help, because a guest with two vCPUs then hangs.
 *   <li>The QEMU of Debian 12 and 13 delivers an injected interrupt a second time if it leaves its CPU loop before the
 *       guest's next exit, even while the guest has interrupts disabled. The guest can then deadlock on a spinlock, and
 *       {@code -icount} makes that frequent. {@code -Dstardust.kvm.no-pv-eoi=true} hides paravirtual EOI, so each handler
 *       exits early and the window is short.
 *   <li>In a device snapshot of that deadlock, the vCPU is halted with interrupts disabled, and one vector is in service.
 *       The stack has a second frame of that vector, whose saved flags lack IF. The step {@code postgres} of
 *       {@code soak kvm} often hits it: kill and start the VM by hand, and the step continues. The cause is QEMU's
 *       {@code helper_vmrun}, which leaves {@code exception_index} set after it has delivered the interrupt. To run the step
 *       reliably, remove that assignment, and put the corrected QEMU in the {@code LabCache} entry {@code qemu-trixie}.
 *   <li>When KVM restores a task state segment, QEMU loses its valid flag and denies port access from user mode. The test
 *       guest therefore runs with IOPL 3 in a lab.
 *   <li>On AMD, a triple fault resets the vCPU, and page tables count as written when they are walked.
 *   <li>{@code LabJava} needs the kernel {@code linux-image-amd64}, because the cloud kernel has no 9p.
 * </ul>
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.lab;
