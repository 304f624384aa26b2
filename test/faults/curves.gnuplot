# Draws the usage that a soak has recorded: gnuplot -c curves.gnuplot usage.tsv curves.svg
set terminal svg size 900,960 font "sans-serif,11" background "white"
set output ARG2
set datafile separator tab
stats ARG1 using 2 skip 1 nooutput
hosts = int(STATS_max)
set multiplot layout 4,2
set xlabel "minutes"
set yrange [0:*]
set offsets 0, 0, graph 0.1, 0
set grid
set key bottom right horizontal samplen 1
do for [measure = 3:STATS_columns] {
  set title system(sprintf("head -n 1 '%s' | cut -f %d", ARG1, measure))
  plot for [host = 1:hosts] ARG1 skip 1 every hosts::(host - 1) using 1:measure with lines title "host".host
}
unset multiplot
