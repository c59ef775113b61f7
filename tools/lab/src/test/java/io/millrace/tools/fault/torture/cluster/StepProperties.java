package io.millrace.tools.fault.torture.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;

class StepProperties {

  @Property(tries = 50)
  void seedDeterminesAScheduleThatCoversEveryFault(@ForAll long seed) {
    Set<Fault> faults = EnumSet.allOf(Fault.class);
    List<Step> steps = Step.random(seed, faults).limit(faults.size()).toList();

    assertThat(steps).extracting(Step::fault).containsExactlyInAnyOrderElementsOf(faults);
    assertThat(Step.random(seed, faults).limit(faults.size())).isEqualTo(steps);
    assertThat(Step.random(seed + 1, faults).limit(faults.size())).isNotEqualTo(steps);
  }
}
